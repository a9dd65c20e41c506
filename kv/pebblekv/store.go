package pebblekv

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/logthrottle"
	"github.com/thunderdb/thunderdb/internal/base/task"
	"github.com/thunderdb/thunderdb/internal/vocab/damage"
	"github.com/thunderdb/thunderdb/kv"
)

var (
	_ kv.Store    = (*Store)(nil)
	_ kv.Scanner  = (*Store)(nil)
	_ kv.Counter  = (*Store)(nil)
	_ kv.Bounded  = (*Store)(nil)
	_ kv.Expirer  = (*Store)(nil)
	_ kv.Purger   = (*Store)(nil)
	_ kv.Durable  = (*Store)(nil)
	_ kv.Metadata = (*Store)(nil)
)

// Store is a [kv.Store] that keeps its entries in a directory on disk. Create one with [Open]. It is safe for
// concurrent use.
type Store struct {
	cfg      config
	lock     io.Closer
	room     *room
	last     lastStats
	throttle *logthrottle.Throttle
	full     bool // The full disk has been logged. Only the goroutine that opens engines uses this.

	incidents *incidentLog
	scrubbed  atomic.Pointer[time.Time] // when the last scrub finished, or nil
	lost      chan struct{}             // closed if reopening finds that writes were lost

	now    atomic.Pointer[condition]
	closed atomic.Bool
	stop   chan struct{}  // closed by Close
	work   sync.WaitGroup // the store's background goroutines

	mu sync.Mutex // guards changes of now
}

// condition is the current state of a store: either a usable engine, or the error that calls return.
type condition struct {
	engine *engine
	err    error
	again  bool          // At least one attempt to reopen the database has failed.
	over   chan struct{} // closed when this state is replaced
}

// Open opens the store in dir, and creates the directory if necessary. It starts goroutines that check for
// damage and reopen the database after disk failures. [Store.Close] stops them.
//
// An error describes the problem and how to fix it. It matches [kv.ErrCorrupt] if the store is damaged,
// [kv.ErrFull] if the disk is too full even to open it read-only, and [kv.ErrUnavailable] if the disk is
// failing.
func Open(dir string, opts Options) (*Store, error) {
	cfg, err := opts.config(dir)
	if err != nil {
		return nil, err
	}
	return open(cfg)
}

func open(cfg config) (*Store, error) {
	if err := cfg.makeDir(); err != nil {
		return nil, err
	}
	lock, err := cfg.lockDir()
	if err != nil {
		return nil, err
	}
	cfg.openDirect()
	cfg.gate = damage.NewGate(cfg.partitions)
	cfg.suspects = newSuspects()
	cfg.unverified = newPathSet()
	cfg.dirs = new(directories)
	cfg.tasks = new(task.Set)
	cfg.format = new(atomic.Int32)
	cfg.format.Store(firstFormat)
	s := &Store{
		cfg: cfg, lock: lock, room: newRoom(cfg.fs, cfg.dir), throttle: new(logthrottle.Throttle),
		lost: make(chan struct{}), stop: make(chan struct{}),
	}
	e, err := s.openFirst()
	if err != nil {
		cfg.closeDirect()
		return nil, errors.Join(cfg.advise(err), cfg.unlockDir(lock))
	}
	s.now.Store(&condition{engine: e, over: make(chan struct{})})
	if err := cfg.dirs.hold(cfg.fs, cfg.dir, cfg.path(databaseName)); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	ctx, cancel := context.WithCancel(cfg.tasks.Context(context.Background()))
	for _, run := range []func(context.Context){
		s.watch, s.containDamage, s.keepScrubbing, s.keepReverifying, s.keepCheckingPlacement, s.keepRoomForRebuild,
	} {
		s.work.Go(func() { run(ctx) })
	}
	s.work.Go(func() {
		<-s.stop
		cancel()
	})
	return s, nil
}

// openFirst opens the store's first engine, and creates the database if the store is new.
func (s *Store) openFirst() (*engine, error) {
	state, err := s.cfg.prepare()
	if err != nil {
		return nil, err
	}
	s.cfg.keepPrivate() // Change permissions only once the directory is known to be a store.
	var intact bool
	s.incidents, intact, err = loadIncidents(&s.cfg, state == underRepair)
	if err != nil {
		return nil, err
	}
	switch {
	case state == created:
		return s.create()
	case !intact:
		return s.afterLoss(&damage.LossError{File: s.cfg.path(historyName), Cause: "it is unreadable, and a repair was in progress"})
	case s.incidents.load().interruptedReplacement():
		return s.replaceDatabase()
	}
	e, err := s.openEngine()
	if loss := (*damage.LossError)(nil); errors.As(err, &loss) {
		return s.afterLoss(loss)
	}
	return e, err
}

// create makes the database of a new store.
func (s *Store) create() (*engine, error) {
	e, err := s.createEngine()
	if err != nil {
		return nil, err
	}
	if err := s.cfg.finish(); err != nil {
		return nil, errors.Join(err, e.close())
	}
	return e, nil
}

// use calls do with the current engine, in which no claim waits meanwhile. It is the way into the engine for all code that does
// not take waiting claims into account; see claims.go.
func (s *Store) use(ctx context.Context, do func(e *engine) error) error {
	return s.useBesideClaims(ctx, func(e *engine) error {
		return e.withoutClaims(ctx, func() error { return do(e) })
	})
}

// useBesideClaims is [Store.use] for code that handles the waiting claims itself, or does not depend on the entries.
func (s *Store) useBesideClaims(ctx context.Context, do func(e *engine) error) error {
	for {
		c := s.now.Load()
		if c.engine == nil {
			return c.err
		}
		if c.engine.users.enter() {
			return c.engine.serve(do)
		}
		select {
		case <-c.over:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// serve calls do, and then releases the caller's reference.
func (e *engine) serve(do func(e *engine) error) error {
	defer e.users.leave()
	return do(e)
}

// readBesideClaims is [Store.useBesideClaims] for a read. If that fails because the disk has filled up, it waits briefly for the
// store to reopen and retries, because a full disk should not prevent reads.
func (s *Store) readBesideClaims(ctx context.Context, do func(e *engine) error) error {
	c := s.now.Load()
	err := s.useBesideClaims(ctx, do)
	if err == nil || !errors.Is(err, kv.ErrFull) {
		return err
	}
	timeout := time.NewTimer(s.cfg.pace.readPatience)
	defer timeout.Stop()
	for errors.Is(err, kv.ErrFull) {
		if c.again {
			return unreadable(err)
		}
		select {
		case <-c.over:
		case <-timeout.C:
			return unreadable(err)
		case <-ctx.Done():
			return ctx.Err()
		}
		c = s.now.Load()
		err = s.useBesideClaims(ctx, do)
	}
	return err
}

// unreadable converts the ErrFull of a failed read to ErrUnavailable.
func unreadable(err error) error { return hiding(kv.ErrUnavailable, err) }

// Durable implements [kv.Durable].
func (s *Store) Durable() bool { return !s.cfg.noSync }

// Close implements [kv.Store]. It does not flush the memtables. The next Open recovers their entries from the
// write-ahead log.
func (s *Store) Close() error {
	if s.closed.Swap(true) {
		return kv.ErrClosed
	}
	close(s.stop)
	old := s.replace(&condition{err: kv.ErrClosed})
	if old.engine != nil {
		old.engine.abandonIfMissing()
	}
	s.work.Wait()
	var err error
	if old.engine != nil {
		err = old.engine.close()
	}
	s.cfg.closeDirect()
	if err != nil {
		err = hiding(kv.ErrUnavailable, fmt.Errorf("close %s: %w", s.cfg.dir, err))
	}
	return errors.Join(err, s.cfg.unlockDir(s.lock))
}

// replace makes c the store's state, and returns the previous state. If the store is closed, it changes nothing
// and returns a state with c's engine.
func (s *Store) replace(c *condition) (old *condition) {
	c.over = make(chan struct{})
	s.mu.Lock()
	defer s.mu.Unlock()
	old = s.now.Load()
	if old.err != nil && errors.Is(old.err, kv.ErrClosed) {
		return &condition{engine: c.engine} // The caller must close this engine.
	}
	s.now.Store(c)
	close(old.over)
	return old
}
