package migrate

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/vocab/importstate"
)

const (
	// recordedShards is the number of shards whose IDs are in the record of a finished import.
	recordedShards = 6
)

// FinishFollow ends the cluster's unfinished import without its source: it restores the held expiries and removes the
// import's state. It changes no value, and stops an import that is still running. It reports whether there was one.
func FinishFollow(ctx context.Context, connect Connect, say func(format string, args ...any)) (found bool, err error) {
	t := newTarget(connect, say)
	defer t.close()
	if err := t.discover(ctx); err != nil {
		return false, err
	}
	s, err := t.state(ctx)
	if err != nil || s[fieldToken] == "" {
		return false, err
	}
	if s, err = t.acquire(ctx, s[fieldSource]); err != nil {
		return true, err
	}
	if s[fieldComplete] == "" {
		say("ending the import before it has caught up; the cluster keeps what was copied")
	}
	if err := t.do(ctx, setState(fieldSafeUntil, "0", fieldInUse, "the import was ended with --finish")); err != nil {
		return true, err
	}
	return true, t.conclude(ctx, s)
}

// finish cleans up the target. failure is nil if the import has caught up.
func (f *Follower) finish(ctx context.Context, failure error) error {
	f.stopping.Store(true)
	const advice = "some keys do not expire until you start the import again, or run " + importstate.FinishCommand
	var err error
	switch {
	case !f.target.acquired || errors.Is(failure, errSuperseded):
		return failure
	case errors.Is(failure, errTargetDown):
		return fmt.Errorf("%w; %s", failure, advice)
	case failure != nil:
		err = f.noteFailure(ctx, failure)
	}
	if err == nil {
		err = f.cleanUp(ctx, failure == nil)
	}
	if err != nil {
		return errors.Join(failure, fmt.Errorf("restore TTLs: %w; %s", err, advice))
	}
	return failure
}

// noteFailure stores what the next run must know. It looks for clients' writes now, because restoring the
// expiries will make those older than the import's last write.
func (f *Follower) noteFailure(ctx context.Context, failure error) error {
	s, err := f.target.acquire(ctx, sourceName(f.source))
	if err != nil {
		return err
	}
	var notes []op
	evidence, inUse := errors.AsType[inUseError](failure)
	if !inUse {
		err = f.target.checkUnused(ctx, s)
		evidence, inUse = errors.AsType[inUseError](err)
	}
	if inUse {
		notes = append(notes, setState(fieldInUse, string(evidence)))
	} else if err != nil {
		return err
	}
	_, skippable := errors.AsType[unstorableError](failure)
	_, blocked := errors.AsType[applyError](failure)
	switch {
	case skippable:
		notes = append(notes, setState(fieldNeedsSkip, "1"))
	case blocked, restartReason(failure) != nil, errors.Is(failure, errMalformedStream):
		notes = append(notes, setState(fieldSafeUntil, "0"))
	}
	return f.target.do(ctx, notes...)
}

// cleanUp releases the expiries. An incomplete import keeps its state, so that the next run can continue it.
func (f *Follower) cleanUp(ctx context.Context, complete bool) error {
	s, err := f.target.acquire(ctx, sourceName(f.source))
	if err != nil {
		return err
	}
	if !complete {
		return f.target.suspend(ctx, s)
	}
	if err := f.target.do(ctx, setState(fieldSafeUntil, "0", fieldComplete, "1")); err != nil {
		return err
	}
	f.say("caught up: clients can switch to the cluster; restoring TTLs")
	return f.target.conclude(ctx, s)
}

// suspend releases the expiries, and keeps the state unless nothing was copied.
func (t *target) suspend(ctx context.Context, s state) error {
	if err := t.release(ctx, s[fieldHeldFields] != ""); err != nil {
		return err
	}
	var existing int
	if err := t.read(ctx, call(0, append([]string{"EXISTS"}, s.keys()...)...), &existing); err != nil {
		return err
	}
	if onlyState := existing == 1; onlyState {
		return t.removeState(ctx, s)
	}
	return t.do(ctx, setState(importstate.ReleasedBy, t.owner))
}

// conclude releases the expiries, lists what was skipped, and replaces the state with a record of the import.
func (t *target) conclude(ctx context.Context, s state) error {
	if err := t.release(ctx, s[fieldHeldFields] != ""); err != nil {
		return err
	}
	if err := t.listSkipped(ctx, s); err != nil {
		return err
	}
	record := client.FinishedImport{Source: s[fieldSource], Finished: time.Now()}
	origins := s.origins()
	for _, o := range origins[:min(len(origins), recordedShards)] {
		record.IDs = append(record.IDs, o.ID, o.RunID)
	}
	err := t.retry(ctx, 0, func(c *client.Client) error { return c.RecordImport(ctx, record) })
	if err != nil {
		return err
	}
	return t.removeState(ctx, s)
}

func (t *target) removeState(ctx context.Context, s state) error {
	err := t.do(ctx, call(0, append([]string{"DEL"}, s.keys()...)...))
	if errors.Is(err, errSuperseded) {
		return nil // A repeated attempt finds no state.
	}
	return err
}
