package replica

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/thunderdb/thunderdb/internal/base/invariant"
	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/admission"
	"github.com/thunderdb/thunderdb/node/internal/gcrule"
	"github.com/thunderdb/thunderdb/node/internal/retention"
	"github.com/thunderdb/thunderdb/node/peer"
)

// applying is what an apply needs for a moment, kept for reuse.
type applying struct {
	entries []kv.Entry
	at      []int // by entry, the operation it is of
	applied []kv.Applied
}

// maxApplying is the largest number of entries whose room is kept for reuse.
const maxApplying = 8192

var applyings = sync.Pool{New: func() any { return new(applying) }}

func (a *applying) free() {
	if cap(a.entries) > maxApplying {
		return
	}
	clear(a.entries)
	a.entries, a.at, a.applied = a.entries[:0], a.at[:0], a.applied[:0]
	applyings.Put(a)
}

// Apply applies entries for a coordinator that knows a ring version.
func (r *Replica) Apply(ctx context.Context, ring uint64, ops []kv.Op, results []kv.Result) {
	held := r.latch.shared(ops)
	defer r.latch.release(held)
	if s := r.keeper.State(); s.RefusesWrite(ring) || refills(s, ops) {
		kv.FailAll(results, Stale(r.name, s))
		return
	}
	if kv.Late(ctx) { // nobody is told of it any more
		kv.FailAll(results, peer.Late(r.name))
		return
	}
	r.applyLatched(ctx, ops, results, 0)
	r.applyEssential(ctx, ops, results)
}

// applyLatched applies entries. purpose is added to that of each operation. The caller holds latch.
func (r *Replica) applyLatched(ctx context.Context, ops []kv.Op, results []kv.Result, purpose admission.Purpose) {
	a := applyings.Get().(*applying)
	defer a.free()
	r.flushes.pause.observe(ops)
	late := !purpose.IgnoresThreshold() && r.maybeLate(ops) && r.Disabled != gcrule.Threshold
	if late {
		r.thresholds.dropping.RLock()
		defer r.thresholds.dropping.RUnlock()
	}
	a.at = slices.Grow(a.at, len(ops))
	a.entries = slices.Grow(a.entries, len(ops))
	promised := !r.Promises.empty() // The latch keeps these keys from getting a promise meanwhile.
	admitter{r: r, purpose: purpose, promised: promised, late: late}.admit(ctx, ops, results, a)
	if len(a.entries) == 0 {
		return
	}
	a.applied = slices.Grow(a.applied[:0], len(a.entries))[:len(a.entries)]
	clear(a.applied)
	err := r.change(a.entries, func() error { return r.applyToStore(ctx, a, !opkind.IsRepair(&ops[0])) }, a.applied)
	if invariant.Enabled {
		r.checkApplied(a.entries, a.applied)
	}
	for i, at := range a.at {
		held := a.applied[i].Held
		if held.IsZero() { // it was not considered
			results[at] = kv.Result{Err: err}
			if opkind.IsRepair(&ops[at]) {
				r.Lacks.Note(err)
			}
			continue
		}
		results[at] = kv.Result{Entry: kv.Entry{Key: a.entries[i].Key, Version: held}}
		// A store that asks a server again may have found what has replaced the entry since.
		results[at].Existed = held != a.entries[i].Version && !r.repeats
		if r.lasts {
			results[at].Receipt.Durable = 1
		}
	}
	if promised {
		r.Promises.keep(a.entries, a.applied)
	}
	if s := r.keeper.State(); len(s.Live) > 1 || s.Ring.Copies() > 1 {
		r.Log.Add(ops, results, a.at)
	}
}

// change does what changes the store's entries, and has the digests follow.
func (r *Replica) change(entries []kv.Entry, do func() error, applied []kv.Applied) error {
	if r.Observer != nil {
		defer r.Observer.Applied(entries, applied)
	}
	if r.Notifier != nil {
		defer r.Notifier.Stored(entries)
	}
	if r.trees == nil {
		return do()
	}
	for i := range entries {
		r.trees.Begin(kv.Partition(entries[i].Key, r.partitions))
	}
	err := do()
	for i := range entries {
		p := kv.Partition(entries[i].Key, r.partitions)
		r.Due.Lower(p, retention.DeadSince(&entries[i]))
		switch a := &applied[i]; {
		case r.repeats && a.Was == a.Held && a.Held == entries[i].Version:
			// It was there before, or was taken by a first attempt whose answer was
			// lost, which does not show in Was.
			r.trees.Forget(p)
		case !a.Held.IsZero():
			r.trees.Update(p, entries[i].Key, a.Was, a.Held)
		case err != nil && !errors.Is(err, kv.ErrFull) && !errors.Is(err, kv.ErrTooLarge):
			r.trees.Forget(p) // who knows what became of it
		}
		r.trees.End(p)
		r.census.WrittenKey(p, entries[i].Key)
		if claim.Is(&entries[i]) {
			r.census.Claimed(p)
		}
	}
	return err
}
