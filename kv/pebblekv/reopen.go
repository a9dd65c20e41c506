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

// What the store does by itself after a failure of the disk:
//
//  1. Calls get ErrUnavailable, or ErrFull where the disk is full, and the
//     database is opened anew, again and again until that succeeds.
//  2. If it does not succeed for want of room, the database is opened for
//     reading only: reads go on, and all writes get ErrFull. When there is room
//     it is opened for writing again. That is not done after a sync that
//     failed, for what the log holds may then not be on the disk, and reading
//     it would show what may be lost.
//  3. The engine that failed is closed behind: calls that use it end by
//     themselves, with an error.
//  4. If the disk has lost something that was synced, the store stays closed.
//  5. If the disk keeps failing after each reopening, the store waits longer each time.

// openRoom is how many bytes opening takes beside a copy of the log.
const openRoom = 1 << 20

// openEngine verifies and opens an existing database. The error is a *damage.LossError if that cannot be trusted.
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
	if err == nil && e.estimated {
		s.incidents.noteRecount()
		sleep.Wake(s.cfg.suspects.added)
	}
	return e, err
}

// openVerified opens the database, for reading only if there is no space for more.
func (s *Store) openVerified(known verified) (*engine, error) {
	e, err := openEngine(&s.cfg, s.room, known, false)
	var f *fault
	if !errors.As(err, &f) {
		return e, err
	}
	if noRoom(f) && !f.sync {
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

// watch mends the store whenever the disk fails, until it is closed.
func (s *Store) watch(ctx context.Context) {
	faults := recurring{task: task.New(ctx, s.cfg.log, task.Spec{Name: "writing to disk"})}
	for {
		c := s.now.Load()
		if c.engine == nil { // closed
			return
		}
		select {
		case <-s.stop:
			return
		case <-c.engine.disk.ended:
			cause := unavailable(c.engine.disk.fault())
			earlier := faults.note(unexplained(cause))
			s.mend(ctx, c.engine, cause, earlier)
		case <-s.room.wanted:
			s.reclaim(c.engine)
		case <-s.roomAgain(c.engine):
			s.mend(ctx, c.engine, fmt.Errorf("%w: %s is being reopened for writing", kv.ErrFull, s.cfg.dir), 0)
		}
	}
}

// roomAgain returns a channel from which can be received when it is time to
// open for writing an engine that is open for reading only. Of others, nothing
// ever is.
func (s *Store) roomAgain(e *engine) <-chan struct{} {
	if !e.readOnly {
		return nil
	}
	again := make(chan struct{})
	s.work.Go(func() {
		need := openRoom + int64(e.db.Metrics().WAL.Size) + e.memTable/4
		backoff := sleep.Backoff{First: s.cfg.pace.roomCheck, Max: s.cfg.pace.lastRetry}
		for n := 0; ; n++ {
			select {
			case <-s.stop:
				return
			case <-e.disk.ended:
				return
			case <-time.After(backoff.Delay(n)):
			}
			if e.placement.present() == nil && s.room.roomy(need) {
				close(again)
				return
			}
		}
	})
	return again
}

// mend puts a new engine in the place of one, which is closed. The error is
// what calls get meanwhile. earlier counts the recent faults before this one.
func (s *Store) mend(ctx context.Context, old *engine, cause error, earlier int) {
	if s.closed.Load() {
		return
	}
	if !old.readOnly {
		s.cfg.log.Error("the disk failed; reopening the store", "dir", s.cfg.dir, "error", cause)
	}
	// No more of it may reach the disk, and all that is read from it is void.
	old.disk.fail(&fault{op: "use", path: s.cfg.dir, err: cause})
	s.replace(&condition{err: cause})
	s.work.Go(func() {
		_ = old.close() // it is broken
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
		if s.said.Allow(err.Error()) {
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

// install lets calls use an engine, unless the store was closed meanwhile.
func (s *Store) install(e *engine) {
	if old := s.replace(&condition{engine: e}); old.engine == e {
		_ = e.close() // nobody has used it
		return
	}
	if !e.readOnly {
		s.full = false
		s.cfg.log.Info("the store is open again, for reading and writing", "dir", s.cfg.dir)
	}
}
