package txn

import (
	"context"
	"errors"
	"time"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn/cache"
	"github.com/thunderdb/thunderdb/txn/format"
)

// This file has what a program can do only in the background.

// background returns the run's host if that is a background run, and otherwise nil.
func (tx *Tx) background() *background {
	g, _ := tx.host.(*background)
	return g
}

// InBackground reports whether the run has a private cache, from which it can discard values.
func (tx *Tx) InBackground() bool { return tx.background() != nil }

// needBackground returns the background run. It makes a run in a batch start again in the background.
func (tx *Tx) needBackground() (*background, error) {
	g := tx.background()
	if g == nil {
		tx.Abort(errLong)
	}
	return g, tx.err
}

// Interrupted returns a channel that [Layer.Interrupt] closes. It is nil until the run has proved long.
func (tx *Tx) Interrupted() <-chan struct{} {
	if g := tx.background(); g != nil {
		return g.task.Interrupted()
	}
	return nil
}

// noteVersionRead records that the program has seen the version of a key, which may be nil.
func (tx *Tx) noteVersionRead(k *cache.Key) {
	if k == nil || !tx.InBackground() {
		return
	}
	if k.Next == nil {
		k.Private.VersionRead = true
	} else {
		tx.versionsFixed = true
	}
}

// noteValue records a value that the run has read, so that its answer may refer to it.
func (tx *Tx) noteValue(value []byte) {
	const minLent = 1 << 10
	if len(value) < minLent || !tx.InBackground() {
		return
	}
	if tx.reply.values == nil {
		tx.reply.values = map[*byte]int{}
	}
	tx.reply.values[&value[0]] = len(value)
}

// Lends reports whether data is a whole value that the run has read. That is already charged as [work.Data],
// so an answer that refers to it needs no [work.Reply] for it.
func (tx *Tx) Lends(data []byte) bool {
	return len(data) > 0 && tx.reply.values[&data[0]] == len(data)
}

var errDiscarded = errors.New("ERR internal error: a transaction needed a value that it had discarded; nothing was changed")

// ReadOnly declares that the program neither writes nor blocks, and uses only keys that it has prefetched. It
// allows [Tx.Discard], and must be called before the first read.
func (tx *Tx) ReadOnly() { tx.reply.mayDiscard = tx.InBackground() }

// Discard drops an inline collection that the program will not use again, if the run holds much. It returns
// how many bytes are now free. They stay charged as Data, so the program can use them for its reply. The run
// is then validated by the versions of its keys, because a merge needs the values.
func (tx *Tx) Discard(key []byte) (freed int) {
	k := tx.w.cache.Keys[string(key)]
	if !tx.reply.mayDiscard || k == nil || tx.w.cache.KeyBytes <= tx.w.l.cfg.Memory.SmallBytes() {
		return 0
	}
	value := k.Entry.Value
	if len(value) == 0 || collection.TypeOf(k.Entry.ContentType) == collection.String || collection.IsStub(value) {
		return 0
	}
	delete(tx.reply.values, &value[0])
	k.Entry.Value = nil
	k.Private.Discarded = true
	tx.reply.discarded = true
	return len(value)
}

// A request that waits gets more time once it has less than waitReserve, unless it has had maxExtended.
const (
	waitReserve = 7 * time.Second
	maxExtended = time.Minute
)

// Wait calls f without holding a CPU, and counts its time as waiting. f may call [Tx.Use], and any
// method of the layer or its node. Any error aborts the run.
func (tx *Tx) Wait(f func(context.Context) error) error {
	g, err := tx.needBackground()
	if err != nil {
		return err
	}
	r := &g.template
	extensible := g.extensible() && r.Left > waitReserve && r.Left < maxExtended
	limit := r.Deadline.Add(-deadlineMargin(r.Left))
	if extensible {
		limit = r.Deadline.Add(-waitReserve)
	}
	ctx, cancel := context.WithDeadline(g.ctx, limit)
	defer cancel()
	tx.Abort(g.task.Idle(func() { err = f(ctx) }))

	timedOut := !time.Now().Before(limit)
	switch {
	case timedOut && extensible:
		tx.Abort(NeedsTimeError(2 * r.Left / format.TimePerKey))
	case timedOut:
		tx.Abort(work.ErrDeadline)
	case errors.Is(err, kv.ErrNoScan):
		tx.Abort(kv.Refusal("ERR " + err.Error()))
	case err != nil:
		tx.Abort(format.NotApplied(err))
	}
	tx.yieldForProgram()
	return tx.err
}

// AllowReads must precede a listing, which would otherwise wait for the keys that the run itself has frozen.
func (tx *Tx) AllowReads() {
	if g := tx.background(); g != nil && g.frozenEarly {
		tx.Abort(g.callIfActive(g.thaw))
	}
}

// Kept returns a value that the background runs of a request share, as long as they keep their memory.
// It starts as the zero value. An error aborts the run.
func Kept[T any](tx *Tx) (*T, error) {
	g, err := tx.needBackground()
	if err != nil {
		return nil, err
	}
	if g.task.Kept == nil {
		g.task.Kept = new(T)
	}
	return g.task.Kept.(*T), nil
}

// UsedKeys returns how many keys the run has read or written, also before a Reset. In a batch, they include the keys of
// the other runs of its attempt.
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
	k := tx.w.keys[i]
	return k.Entry.Key, live(&k.Entry), live(k.Current())
}
