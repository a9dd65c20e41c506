package backup

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/logthrottle"
)

// Schedule makes backups regularly. Of all nodes of a cluster that run one, a single one does, as
// long as it is up; then another takes over. If two do for a moment, that harms nothing.
type Schedule struct {
	Target Target
	Every  time.Duration // from the begin of one to that of the next
	Keep   time.Duration // as in Prune; 0 is for ever
	Node   string        // whose it is: unique in the cluster
	// Connect returns a client of the cluster. It is called for each use, for tokens may change.
	Connect func() (*client.Client, error)
	Logger  hclog.Logger

	next time.Time // when to look at the target again; only the goroutine that does has it

	mu       sync.Mutex // guards what follows
	state    State      // of the node that makes the backups, as far as this one knows
	started  time.Time  // when Run was called
	leaseErr error      // from the last attempt to read or renew the lease
}

// retryAfter is how long after a backup has failed it is tried again.
const retryAfter = time.Minute

// Run makes backups until ctx ends, while no other node does.
func (s *Schedule) Run(ctx context.Context) {
	s.mu.Lock()
	s.started = time.Now()
	s.mu.Unlock()
	turns := make(chan struct{}, 1) // gets one each time that the lease is renewed
	var working sync.WaitGroup
	working.Go(func() {
		for range turns {
			s.work(ctx)
		}
	})
	_ = logthrottle.Every(ctx, s.Logger, renewEvery, "the nodes cannot agree on who makes the backups", func(ctx context.Context) error {
		held, err := s.renew(ctx)
		s.mu.Lock()
		s.leaseErr = err
		s.mu.Unlock()
		if held {
			select {
			case turns <- struct{}{}:
			default: // the last one is still under way
			}
		}
		return err
	})
	close(turns)
	working.Wait()
}

// renew asks for the lease, and reports whether this node has it.
func (s *Schedule) renew(ctx context.Context) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, renewEvery)
	defer cancel()
	db, err := s.Connect()
	if err != nil {
		return false, err
	}
	defer db.Close()
	before := s.State()
	mine := before
	if mine.Node != s.Node {
		mine = State{Node: s.Node, Last: before.Last}
	}
	now, err := acquire(ctx, db, mine)
	if err != nil || now.Node == "" {
		return false, err
	}
	if now.Node != before.Node {
		s.Logger.Info("a node makes the backups from now on", "node", now.Node)
	}
	if now.Node != s.Node || before.Node != s.Node { // else this node may know more by now
		s.set(func(state *State) { *state = now })
	}
	return now.Node == s.Node, nil
}

// State returns how the backups go, as far as this node knows.
func (s *Schedule) State() State {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.state
}

func (s *Schedule) set(change func(*State)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change(&s.state)
}

// work makes a backup if one is due.
func (s *Schedule) work(ctx context.Context) {
	if time.Now().Before(s.next) {
		return
	}
	wait, err := s.attend(ctx)
	if ctx.Err() != nil {
		return
	}
	text := ""
	if err != nil {
		s.Logger.Error("the backup failed, and is tried again", "error", err)
		wait, text = retryAfter, err.Error()
	}
	s.next = time.Now().Add(wait)
	s.set(func(state *State) { state.Error = text })
}

// attend makes a backup if one is due, and returns how long it is until the next one.
func (s *Schedule) attend(ctx context.Context) (time.Duration, error) {
	db, err := s.Connect()
	if err != nil {
		return 0, err
	}
	defer db.Close()
	ring, err := db.Ring(ctx)
	if err != nil {
		return 0, err
	}
	b, err := last(ctx, s.Target, ring)
	if err != nil {
		return 0, err
	}
	due := b == nil || time.Since(b.Began) >= s.Every
	if due {
		if b, err = Save(ctx, db, s.Target, false); err != nil {
			return 0, err
		}
		s.Logger.Info("backed up", "backup", b.Name, "since", b.After, "records", b.Records(), "bytes", b.Size())
	}
	s.set(func(state *State) { state.Last = b.Began })
	if due && s.Keep > 0 {
		removed, err := Prune(ctx, s.Target, s.Keep)
		if err != nil {
			return 0, err
		}
		if len(removed) > 0 {
			s.Logger.Info("removed old backups", "backups", removed)
		}
	}
	return min(s.Every, time.Until(b.Began.Add(s.Every))), nil // of a clock that was set, no more is believed
}
