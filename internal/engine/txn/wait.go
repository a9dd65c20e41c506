package txn

import (
	"context"
	"errors"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/work"
	"github.com/thunderdb/thunderdb/kv"
)

// This file serves programs that ask the cluster about more than single keys. That would delay a batch,
// so they run in the background.

const (
	// A request that waits gets more time once it has less than waitReserve, unless it has had maxExtended.
	waitReserve, maxExtended = 7 * time.Second, time.Minute
)

// inBackground makes a run in a batch start again in the background.
func (tx *Tx) inBackground() error {
	if tx.background == nil {
		tx.Abort(errLong)
	}
	return tx.err
}

// Wait calls f without holding a CPU, and counts its time as waiting. f may call [Tx.Use], and any
// method of the layer or its node. Any error aborts the run.
func (tx *Tx) Wait(f func(context.Context) error) error {
	if err := tx.inBackground(); err != nil {
		return err
	}
	g, r := tx.background, &tx.background.template
	limit, extensible := r.deadline.Add(-min(r.left/5, 2*time.Second)), r.extensible && r.ticket == 0 && r.left < maxExtended && r.left > waitReserve
	if extensible {
		limit = r.deadline.Add(-waitReserve)
	}
	ctx, cancel := context.WithDeadline(g.ctx, limit)
	defer cancel()
	var err error
	tx.Abort(g.task.Idle(func() { err = f(ctx) }))
	switch {
	case extensible && !time.Now().Before(limit):
		tx.Abort(NeedsTimeError(2 * r.left / timePerKey))
	case !time.Now().Before(limit):
		tx.Abort(work.ErrDeadline)
	case errors.Is(err, kv.ErrNoScan):
		tx.Abort(kv.Refusal("ERR " + err.Error()))
	case err != nil:
		tx.Abort(notApplied(err))
	}
	tx.waited, _ = tx.Yield() // it aborts the run
	return tx.err
}

// Kept returns a value that the background runs of a request share, as long as they keep their memory.
// It starts as the zero value. An error aborts the run.
func Kept[T any](tx *Tx) (*T, error) {
	if err := tx.inBackground(); err != nil {
		return nil, err
	}
	task := tx.background.task
	if task.Kept == nil {
		task.Kept = new(T)
	}
	return task.Kept.(*T), nil
}

// Guessed reports whether the run has assumed that a key is absent, so that it will be repeated.
func (tx *Tx) Guessed() bool { return tx.guesses.made }

// UsedKeys returns how many keys a background run has read or written, also before a Reset.
func (tx *Tx) UsedKeys() int { return len(tx.w.keys) }

// UsedKey returns one of them, in the order of their first use, with the entry that the run found and
// the current one. Those are nil for a missing key.
func (tx *Tx) UsedKey(i int) (key []byte, found, current *kv.Entry) {
	live := func(e *kv.Entry) *kv.Entry {
		if e.Live(tx.w.now) {
			return e
		}
		return nil
	}
	s := tx.w.keys[i]
	return s.entry.Key, live(&s.entry), live(s.current())
}
