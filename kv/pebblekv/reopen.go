package pebblekv

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/base/task"
	"github.com/thunderdb/thunderdb/internal/vocab/damage"
	"github.com/thunderdb/thunderdb/kv"
)

// The store recovers from a disk failure automatically:
//
//  1. It tries to reopen the database until that succeeds. Meanwhile, calls return ErrUnavailable, or ErrFull
//     if the disk is full.
//  2. If reopening fails for lack of space, it opens the database read-only: reads work, and writes return
//     ErrFull. It reopens for writing once there is space. There is no read-only fallback if a sync has failed,
//     because reads could then return log entries that are not durable.
//  3. The failed engine is closed in the background. Calls that are still using it return an error.
//  4. If the disk has lost data that was synced, the store stays closed.
//  5. If the disk keeps failing after each reopening, the store waits longer each time.

// openRoom is the disk space in bytes that opening needs, in addition to the space for flushing the log.
const openRoom = 1 << 20

// openEngine verifies and opens an existing database. It returns a *damage.LossError if data may have been lost.
func (s *Store) openEngine() (*engine, error) {
	if err := s.cfg.dirs.check(); isMissing(err) { // Another store, or an older copy, may be in its place.
		return nil, err
	}
	known, err := s.cfg.verifyDatabase()
	if err != nil {
		return nil, err
	}
	for _, in := range s.incidents.load().tableIncidents() {
		if in.Metadata && in.Stage == stageKept && known.logged.meta == nil {
			return nil, lost(in.File, errors.New("the repair of its metadata was interrupted"))
		}
	}
	e, err := s.openVerified(known)
	if err != nil {
		return nil, err
	}
	if e.estimated {
		s.incidents.noteRecount()
		sleep.Wake(s.cfg.suspects.added)
	}
	if e.lostClaims != nil {
		s.noteLostClaims(e.lostClaims)
		sleep.Wake(s.cfg.suspects.added)
	}
	return e, nil
}

// createEngine creates an empty database. It has no read-only fallback, which would accept an incomplete one.
func (s *Store) createEngine() (*engine, error) {
	e, err := openEngine(&s.cfg, s.room, verified{}, false)
	if f, ok := errors.AsType[*fault](err); ok {
		return nil, unavailable(f)
	}
	return e, err
}

// openVerified opens a database that has been verified. It falls back to read-only mode if the disk is full.
func (s *Store) openVerified(known verified) (*engine, error) {
	e, err := openEngine(&s.cfg, s.room, known, false)
	var f *fault
	if !errors.As(err, &f) {
		return e, err
	}
	if isDiskFull(f) && !f.sync {
		if e, rerr := openEngine(&s.cfg, s.room, known, true); rerr == nil {
			if !s.full {
				s.full = true
				s.cfg.log.Error("the disk is full: reads continue, but writes and deletes are rejected: free some space or enlarge the disk",
					"dir", s.cfg.dir, "error", s.room.refusal(), "cause", f)
			}
			return e, nil
		}
	}
	return nil, unavailable(f)
}

// watch reopens the database after each disk failure, and triggers reclamation when space is low. It runs until
// the store is closed.
func (s *Store) watch(ctx context.Context) {
	faults := recurring{task: task.New(ctx, s.cfg.log, task.Spec{Name: "writing to disk"})}
	for {
		c := s.now.Load()
		if c.engine == nil { // The store is closed.
			return
		}
		select {
		case <-s.stop:
			return
		case <-c.engine.disk.ended:
			cause := unavailable(c.engine.disk.fault())
			earlier := faults.note(unexplained(cause))
			s.replaceEngine(ctx, c.engine, cause, earlier)
		case <-s.room.wanted:
			c.engine.reclaimer.noteReserveReached()
		case <-s.roomAgain(c.engine):
			s.replaceEngine(ctx, c.engine, fmt.Errorf("%w: %s is being reopened for writing", kv.ErrFull, s.cfg.dir), 0)
		}
	}
}

// roomAgain returns a channel that is closed once there is enough space to reopen a read-only engine for
// writing. For a writable engine it returns nil, which blocks forever.
func (s *Store) roomAgain(e *engine) <-chan struct{} {
	if !e.readOnly {
		return nil
	}
	again := make(chan struct{})
	s.work.Go(func() {
		need := openRoom + int64(e.db.Metrics().WAL.Size) + e.memTableBytes(e.room.total())/4
		backoff := sleep.Backoff{First: s.cfg.pace.roomCheck, Max: s.cfg.pace.lastRetry}
		for n := 0; ; n++ {
			select {
			case <-s.stop:
				return
			case <-e.disk.ended:
				return
			case <-time.After(backoff.Delay(n)):
			}
			if e.placement.present() == nil && s.room.probeWrite(need) {
				close(again)
				return
			}
		}
	})
	return again
}

// replaceEngine closes old, and opens a new engine with retries. Calls fail with cause in the meantime. earlier
// is the number of recent faults before this one, and determines the initial delay.
func (s *Store) replaceEngine(ctx context.Context, old *engine, cause error, earlier int) {
	if s.closed.Load() {
		return
	}
	if !old.readOnly {
		s.cfg.log.Error("the disk failed; reopening the store", "dir", s.cfg.dir, "error", cause)
	}
	// Break the guard, so that the old engine writes nothing more and its results are discarded.
	old.disk.fail(&fault{op: "use", path: s.cfg.dir, err: cause})
	s.replace(&condition{err: cause})
	s.work.Go(func() {
		_ = old.close() // The error would only repeat the fault.
	})
	old.disk.settle()
	backoff := sleep.Backoff{First: s.cfg.pace.firstRetry, Max: s.cfg.pace.lastRetry}
	if earlier > 0 && !sleep.For(ctx, backoff.Delay(earlier)) {
		return
	}
	reopening := task.New(ctx, s.cfg.log, task.Spec{Name: "reopening of the store"})
	for n := 0; ; n++ {
		e, err := s.openEngine()
		reopening.Report(unexplained(err))
		if err == nil {
			s.install(e)
			return
		}
		if loss := (*damage.LossError)(nil); errors.As(err, &loss) {
			s.cfg.log.Error("cannot reopen the store, because it has lost data", "error", loss)
			s.replace(&condition{err: hiding(kv.ErrLost, loss), again: true})
			close(s.lost)
			return
		}
		if s.throttle.Allow(err.Error()) {
			s.cfg.log.Error("cannot reopen the store; retrying", "dir", s.cfg.dir, "error", err)
		}
		s.replace(&condition{err: err, again: true})
		select {
		case <-s.stop:
			return
		case <-time.After(backoff.Delay(n)):
		}
	}
}

// install makes e the current engine, or closes it if the store was closed meanwhile.
func (s *Store) install(e *engine) {
	if old := s.replace(&condition{engine: e}); old.engine == e {
		_ = e.close() // It was never used.
		return
	}
	if !e.readOnly {
		s.full = false
		s.cfg.log.Info("the store is open again, for reading and writing", "dir", s.cfg.dir)
	}
}
