package backup

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"golang.org/x/sync/errgroup"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/progress"
	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/base/task"
	"github.com/thunderdb/thunderdb/internal/base/warning"
)

// Schedule takes backups periodically. If several nodes of a cluster run one, a lease elects a single node to
// take the backups. Another takes over if that node goes down or keeps failing. A brief overlap is harmless.
type Schedule struct {
	Target Target
	Every  time.Duration // the interval between the starts of consecutive backups
	Keep   time.Duration // the retention period, as in Prune; 0 keeps backups forever
	Node   string        // this node's name, which must be unique in the cluster
	// Connect returns a new client for the cluster, which the Schedule closes. It is called for each use, because
	// tokens can be rotated.
	Connect func() (*client.Client, error)
	Logger  hclog.Logger

	// Only the goroutine that calls work uses these.
	next   time.Time // when to look at the target again
	failed bool      // whether this node's last attempt failed

	// holderOK is when renew last saw a new lease holder or one without an error.
	holderOK time.Time
	running  atomic.Bool      // work is in progress
	tracker  progress.Tracker // the progress of that work

	mu       sync.Mutex         // guards the fields below
	state    State              // the lease holder's last known state
	started  time.Time          // when Run was called
	leaseErr error              // from the last attempt to read or renew the lease
	step     progress.Step      // the lease holder's progress at the last renewal
	cancel   context.CancelFunc // cancels the latest work; may be nil
	found    finding            // the last damage that retention has found
}

const (
	// retryAfter is the pause before a failed backup is retried.
	retryAfter = time.Minute
	// takeOverAfter is how long the lease holder may fail before another node tries: the cause
	// may be its own mount, credentials or network.
	takeOverAfter = 2 * retryAfter
	// logEvery is how often the progress of a backup is logged.
	logEvery = time.Minute
)

// Run competes for the lease, and takes backups while it holds it. It returns when ctx is done.
func (s *Schedule) Run(ctx context.Context) {
	s.mu.Lock()
	s.started = time.Now()
	s.mu.Unlock()
	turns := make(chan struct{}, 1) // Signaled each time the lease is renewed.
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

// renew tries to acquire or extend the lease, and reports whether this node holds it.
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
	mine.Node = s.Node
	mine.Running = s.running.Load()
	takeOver := before.Node != s.Node && before.Error != "" && time.Since(s.holderOK) > takeOverAfter
	now, err := acquire(ctx, db, newLease(mine, s.tracker.Current()), takeOver)
	if err != nil || now.Node == "" {
		return false, err
	}
	if now.Node != before.Node || now.Error == "" {
		s.holderOK = time.Now()
	}
	if now.Node != before.Node {
		s.Logger.Info("backup lease holder changed", "node", now.Node)
	}
	if now.Node != s.Node || before.Node != s.Node { // A continuing holder's own state may be newer than the lease.
		s.set(func(state *State) { *state = now.State })
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.step = now.step()
	if now.Node != s.Node && s.cancel != nil {
		s.cancel() // The new holder resumes the backup. Otherwise both could work for hours.
	}
	return now.Node == s.Node, nil
}

// State returns the status of the scheduled backups, as last seen by this node.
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

// work runs a backup if one is due, records the result, and schedules the next attempt.
func (s *Schedule) work(ctx context.Context) {
	inherited := s.State().Error != "" && !s.failed
	if time.Now().Before(s.next) && !inherited {
		return
	}
	s.running.Store(true)
	defer s.running.Store(false)
	ctx, finish := s.startWork(ctx)
	defer finish()
	var warnings warning.List
	wait, err := s.saveAndPrune(warnings.Attach(ctx))
	for _, text := range warnings.All() {
		s.Logger.Warn("the backup target needs attention", "problem", text)
	}
	if ctx.Err() != nil {
		return
	}
	text := ""
	if err != nil {
		s.Logger.Error("backup failed; retrying in a minute", "error", err)
		wait = retryAfter
		text = err.Error()
	}
	s.next = time.Now().Add(wait)
	s.failed = err != nil
	s.set(func(state *State) { state.Error = text })
}

// startWork returns a context that is cancelled if another node gets the lease, and logs the progress under it.
func (s *Schedule) startWork(ctx context.Context) (_ context.Context, finish func()) {
	ctx, cancel := context.WithCancel(s.tracker.Attach(ctx))
	s.mu.Lock()
	s.cancel = cancel
	s.mu.Unlock()
	var logging sync.WaitGroup
	logging.Go(func() {
		for sleep.For(ctx, logEvery) {
			if step := s.tracker.Current(); step.Name != "" {
				s.Logger.Info("backup in progress", "step", step.Name, "progress", step.Estimate.String())
			}
		}
	})
	return ctx, func() {
		cancel()
		logging.Wait()
	}
}

// saveAndPrune takes a backup if one is due, applies retention, and returns the time until the next backup.
func (s *Schedule) saveAndPrune(ctx context.Context) (time.Duration, error) {
	b, taken, err := s.saveIfDue(ctx)
	if err == nil && taken && s.Keep > 0 {
		b, err = s.pruneBesideBackups(ctx, b)
	}
	if err != nil {
		return 0, err
	}
	return s.waitAfter(b), nil
}

// waitAfter returns the time until the next backup, which is at most one interval even if a clock was set.
func (s *Schedule) waitAfter(b *Backup) time.Duration {
	return min(s.Every, time.Until(b.Began.Add(s.Every)))
}

// saveIfDue returns the newest backup, and whether it has taken it.
func (s *Schedule) saveIfDue(ctx context.Context) (b *Backup, taken bool, err error) {
	db, err := s.Connect()
	if err != nil {
		return nil, false, err
	}
	defer db.Close()
	saving, err := newSaver(ctx, db, s.Target)
	if err != nil {
		return nil, false, err
	}
	s.mu.Lock()
	saving.found = s.found
	s.mu.Unlock()
	known, err := saving.list(ctx)
	if err != nil {
		return nil, false, err
	}
	b = latest(known)
	if b != nil {
		s.set(func(state *State) { state.Last = b.Began })
		damaged := saving.checkKnownDamage(b) != nil
		urgent := damaged && b.After != "" // A target that damages every backup must not get a full one at each retry.
		if time.Since(b.Began) < s.Every && !urgent {
			return b, false, nil
		}
	}
	if b, err = saving.saveNext(ctx, known); err != nil {
		return nil, false, err
	}
	if b.Fallback != "" {
		s.Logger.Warn("took a full backup instead of an incremental one", "reason", b.Fallback)
	}
	s.Logger.Info("backed up", "backup", b.Name, "since", b.After, "records", b.Records(), "bytes", b.Size())
	s.set(func(state *State) { state.Last = b.Began })
	return b, true, nil
}

// pruneBesideBackups applies retention after a backup, and returns the newest backup. Verifying a large chain can
// take longer than tombstones are kept, so the backups that become due meanwhile do not wait for it.
func (s *Schedule) pruneBesideBackups(ctx context.Context, after *Backup) (newest *Backup, err error) {
	pruning, finished := context.WithCancel(new(progress.Tracker).Attach(ctx)) // It must not hide their progress.
	defer finished()
	var pruner errgroup.Group
	pruner.Go(func() error {
		defer finished()
		return s.prune(pruning, after)
	})
	for newest = after; sleep.For(pruning, max(s.waitAfter(newest), min(s.Every, retryAfter))); {
		if newest, _, err = s.saveIfDue(ctx); err != nil {
			finished()
			_ = pruner.Wait() // It was cancelled, and follows the next backup again.
			return nil, err
		}
	}
	return newest, pruner.Wait()
}

func (s *Schedule) prune(ctx context.Context, after *Backup) error {
	removed, err := after.Prune(ctx, s.Keep)
	if provesDamage(err) {
		s.mu.Lock()
		s.found = finding{whole: after.root().Name, cause: err}
		s.mu.Unlock()
	}
	if err != nil {
		return fmt.Errorf("apply retention: %w", err)
	}
	if len(removed) > 0 {
		s.Logger.Info("removed old backups", "backups", removed)
	}
	return nil
}
