package replica

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/thunderdb/thunderdb/internal/base/invariant"
	"github.com/thunderdb/thunderdb/internal/store/ability"
	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/admission"
	"github.com/thunderdb/thunderdb/node/internal/gcrule"
	"github.com/thunderdb/thunderdb/node/internal/retention"
	"github.com/thunderdb/thunderdb/node/peer"
)

// applying holds the scratch buffers of one apply. They are pooled for reuse.
type applying struct {
	entries []kv.Entry
	at      []int // for each entry, the index of its operation
	applied []kv.Applied
}

// maxApplying is the capacity, in entries, above which buffers are not returned to the pool.
const maxApplying = 8192

var applyings = sync.Pool{New: func() any { return new(applying) }}

func (a *applying) free() {
	if cap(a.entries) > maxApplying {
		return
	}
	clear(a.entries)
	a.entries = a.entries[:0]
	a.at = a.at[:0]
	a.applied = a.applied[:0]
	applyings.Put(a)
}

// Apply stores the entries in ops, and fills in results. ring is the newest ring version that the coordinator
// knows. All operations fail if that version is fenced off (peer.ErrStale), or if the deadline has passed
// (peer.ErrLate).
func (r *Replica) Apply(ctx context.Context, ring uint64, ops []kv.Op, results []kv.Result) {
	r.noteConsistency(ops)
	if anyOffer(ops) {
		r.applyWithOffers(ctx, ring, ops, results)
		return
	}
	held := r.latch.shared(ops)
	defer r.latch.release(held)
	if err := r.checkWriter(ctx, ring, ops); err != nil {
		kv.FailAll(results, err)
		return
	}
	r.applyLatched(ctx, ops, results, 0)
	r.applyEssential(ctx, ops, results)
}

// checkWriter returns the error with which all operations of an Apply fail, or nil. The caller holds latch.
func (r *Replica) checkWriter(ctx context.Context, ring uint64, ops []kv.Op) error {
	if s := r.keeper.State(); s.RefusesWrite(ring) || writesMovedPartition(s, ops) {
		return Stale(r.name, s)
	}
	if kv.Late(ctx) { // The coordinator has stopped waiting.
		return peer.Late(r.name)
	}
	return nil
}

// applySome calls apply with the operations at some indexes, which ascend, and copies their results back.
func applySome(ops []kv.Op, results []kv.Result, indexes []int, apply func([]kv.Op, []kv.Result)) {
	if len(indexes) == 0 {
		return
	}
	if len(indexes) == len(ops) {
		apply(ops, results)
		return
	}
	some := make([]kv.Op, len(indexes))
	for i, at := range indexes {
		some[i] = ops[at]
	}
	applied := make([]kv.Result, len(indexes))
	apply(some, applied)
	for i, at := range indexes {
		results[at] = applied[i]
	}
}

// applyLatched stores the entries that pass the admission rules. purpose is combined with each operation's own
// purpose. The caller holds latch.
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
	r.coverAdmitted(ctx, a, ops, results)
	if len(a.entries) == 0 {
		return
	}
	a.applied = slices.Grow(a.applied[:0], len(a.entries))[:len(a.entries)]
	clear(a.applied)
	err := r.change(a.entries, func() error { return r.applyToStore(ctx, a, !opkind.IsRepair(&ops[0])) }, a.applied)
	if invariant.Enabled {
		r.checkApplied(a.entries, a.applied)
	}
	skippedSync := r.skipsSyncs && ability.IsWithoutSync(ctx)
	for i, at := range a.at {
		held := a.applied[i].Held
		if held.IsZero() { // The store failed before it processed this entry.
			r.failApply(&ops[at], &results[at], err)
			continue
		}
		results[at] = kv.Result{Entry: kv.Entry{Key: a.entries[i].Key, Version: held}}
		// A store that retries may have written the entry on its first attempt, and then found a newer one.
		results[at].Existed = held != a.entries[i].Version && !r.retries
		if r.durable && !skippedSync {
			results[at].Receipt.Durable = 1
		}
	}
	if promised {
		r.Promises.dropFulfilled(a.entries, a.applied)
	}
	if s := r.keeper.State(); len(s.Live) > 1 || s.Ring.Copies() > 1 {
		r.Log.Add(ops, results, a.at)
	}
}

// failApply reports that an admitted entry was not stored.
func (r *Replica) failApply(op *kv.Op, result *kv.Result, err error) {
	*result = kv.Result{Err: err}
	if opkind.IsRepair(op) {
		r.Lacks.Note(err)
	}
}

// change calls do, which writes entries to the store and fills in applied. It then updates the digests, the key
// counts and the GC schedule, and notifies the observers. The [futureBound] must already cover the entries.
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
		case r.retries && a.Was == a.Held && a.Held == entries[i].Version:
			// Either the entry was already stored, or a first attempt stored it and its response was lost. In
			// the second case the previous version is unknown.
			r.trees.Forget(p)
		case !a.Held.IsZero():
			r.trees.Update(p, entries[i].Key, a.Was, a.Held)
		case err != nil && !errors.Is(err, kv.ErrFull) && !errors.Is(err, kv.ErrTooLarge):
			r.trees.Forget(p) // The write's outcome is unknown.
		}
		r.trees.End(p)
		r.census.WrittenKey(p, entries[i].Key)
		if claim.Is(&entries[i]) {
			r.census.Claimed(p)
		}
	}
	return err
}
