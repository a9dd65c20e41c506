package backup

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/base/task"
)

// Schedule makes backups regularly. Of all nodes of a cluster that run one, a single one does, as
// long as it is up and succeeds; otherwise another takes over. If two do for a moment, that harms nothing.
type Schedule struct {
	Target Target
	Every  time.Duration // from the begin of one to that of the next
	Keep   time.Duration // as in Prune; 0 is for ever
	Node   string        // whose it is: unique in the cluster
	// Connect returns a client of the cluster. It is called for each use, for tokens may change.
	Connect func() (*client.Client, error)
	Logger  hclog.Logger

	// Only the goroutine that calls work uses these.
	next   time.Time // when to look at the target again
	failed bool      // whether this node's last attempt failed

	// holderOK is when renew last saw a new lease holder or one without an error.
	holderOK time.Time
	running  atomic.Bool // work is in progress

	mu       sync.Mutex // guards what follows
	state    State      // of the node that makes the backups, as far as this one knows
	started  time.Time  // when Run was called
	leaseErr error      // from the last attempt to read or renew the lease
}

const (
	// retryAfter is the pause before a failed backup is retried.
	retryAfter = time.Minute
	// takeOverAfter is how long the lease holder may fail before another node tries: the cause
	// may be its own mount, credentials or network.
	takeOverAfter = 2 * retryAfter
)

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
	spec := task.Spec{Name: "renewing the backup lease", Warning: "cannot read or renew the backup lease", Impact: task.HasOwnRule}
	task.New(ctx, s.Logger, spec).Run(task.Schedule{Every: renewEvery, NoBackoff: true}, func(ctx context.Context) error {
		held, err := s.renew(ctx)
		s.mu.Lock()
		s.leaseErr = err
		s.mu.Unlock()
		if held {
			sleep.Wake(turns) // skipped if the last backup is still running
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
	mine := before // a previous holder's error stays visible until this node succeeds
	mine.Node, mine.Running = s.Node, s.running.Load()
	takeOver := before.Node != s.Node && before.Error != "" && time.Since(s.holderOK) > takeOverAfter
	now, err := acquire(ctx, db, mine, takeOver)
	if err != nil || now.Node == "" {
		return false, err
	}
	if now.Node != before.Node || now.Error == "" {
		s.holderOK = time.Now()
	}
	if now.Node != before.Node {
		s.Logger.Info("backup lease holder changed", "node", now.Node)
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
	inherited := s.State().Error != "" && !s.failed
	if time.Now().Before(s.next) && !inherited {
		return
	}
	s.running.Store(true)
	defer s.running.Store(false)
	wait, err := s.attend(ctx)
	if ctx.Err() != nil {
		return
	}
	text := ""
	if err != nil {
		s.Logger.Error("backup failed; retrying in a minute", "error", err)
		wait, text = retryAfter, err.Error()
	}
	s.next, s.failed = time.Now().Add(wait), err != nil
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
	if b != nil {
		s.set(func(state *State) { state.Last = b.Began })
	}
	due := b == nil || time.Since(b.Began) >= s.Every
	if due {
		if b, err = Save(ctx, db, s.Target, false); err != nil {
			return 0, err
		}
		if b.Fallback != "" {
			s.Logger.Warn("took a full backup instead of an incremental one", "reason", b.Fallback)
		}
		s.Logger.Info("backed up", "backup", b.Name, "since", b.After, "records", b.Records(), "bytes", b.Size())
	}
	s.set(func(state *State) { state.Last = b.Began })
	if due && s.Keep > 0 {
		removed, err := b.Prune(ctx, s.Keep)
		if err != nil {
			return 0, fmt.Errorf("apply retention: %w", err)
		}
		if len(removed) > 0 {
			s.Logger.Info("removed old backups", "backups", removed)
		}
	}
	return min(s.Every, time.Until(b.Began.Add(s.Every))), nil // of a clock that was set, no more is believed
}
