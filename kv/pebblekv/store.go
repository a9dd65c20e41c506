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

// Store is a [kv.Store] in a directory.
type Store struct {
	cfg  config
	lock io.Closer
	room *room
	last lastStats
	said *logthrottle.Throttle
	full bool // it was said that the disk is; of who opens the database

	incidents *incidentLog
	scrubbed  atomic.Pointer[time.Time] // It is nil before the first pass has ended.
	lost      chan struct{}             // It is closed if reopening has found that writes are lost.

	now    atomic.Pointer[condition]
	closed atomic.Bool
	stop   chan struct{}  // closed by Close
	work   sync.WaitGroup // watch, and what it started

	mu sync.Mutex // guards changes of now
}

// condition is what a store is in: it has either an engine or an error that
// calls return.
type condition struct {
	engine *engine
	err    error
	again  bool          // the store could not be opened anew, and is tried again and again
	over   chan struct{} // closed when another takes its place
}

// Open opens the store in a directory, which is created where it does not
// exist, and starts goroutines that look for damage and reopen it after a failure
// of the disk; Close ends them. The error says what is wrong with the directory and what to
// do; it is ErrCorrupt where what is in it is damaged, ErrFull where the disk
// has no room even to open it for reading, and ErrUnavailable where the disk
// does not work.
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
	s := &Store{
		cfg: cfg, lock: lock, room: newRoom(cfg.fs, cfg.dir), said: new(logthrottle.Throttle),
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

// openFirst opens the database, and makes it where the store is new.
func (s *Store) openFirst() (*engine, error) {
	state, err := s.cfg.prepare()
	if err != nil {
		return nil, err
	}
	s.cfg.keepPrivate() // only now is it known to be a store's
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
	e, err := s.openVerified(verified{})
	if err != nil {
		return nil, err
	}
	if err := s.cfg.finish(); err != nil {
		return nil, errors.Join(err, e.close())
	}
	return e, nil
}

// enter returns the engine that a call is to use. The caller must leave its
// users.
func (s *Store) enter(ctx context.Context) (*engine, error) {
	for {
		c := s.now.Load()
		if c.engine == nil {
			return nil, c.err
		}
		if c.engine.users.enter() {
			return c.engine, nil
		}
		select {
		case <-c.over:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// read calls do with an engine, and once more where the disk became full under
// it, for that need not keep anybody from reading.
func (s *Store) read(ctx context.Context, do func(e *engine) error) error {
	c := s.now.Load()
	err := s.readOnce(ctx, do)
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
		err = s.readOnce(ctx, do)
	}
	return err
}

func (s *Store) readOnce(ctx context.Context, do func(e *engine) error) error {
	e, err := s.enter(ctx)
	if err != nil {
		return err
	}
	defer e.users.leave()
	return do(e)
}

// unreadable returns what a read returns that met a full disk.
func unreadable(err error) error { return hiding(kv.ErrUnavailable, err) }

// Durable implements [kv.Durable].
func (s *Store) Durable() bool { return !s.cfg.noSync }

// Close implements [kv.Store]. It does not write what is in the log into
// tables: Open does.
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

// replace puts a condition in the place of the present one, which it returns,
// unless the store is closed.
func (s *Store) replace(c *condition) (old *condition) {
	c.over = make(chan struct{})
	s.mu.Lock()
	defer s.mu.Unlock()
	old = s.now.Load()
	if old.err != nil && errors.Is(old.err, kv.ErrClosed) {
		return &condition{engine: c.engine} // for the caller to close
	}
	s.now.Store(c)
	close(old.over)
	return old
}
