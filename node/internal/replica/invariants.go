package replica

import (
	"github.com/thunderdb/thunderdb/internal/base/invariant"
	"github.com/thunderdb/thunderdb/kv"
)

// This file has the checks of test builds. Callers guard them with invariant.Enabled.

// checkApplied checks what the store has reported for a write. The caller still holds the latch, so no promise can
// have been given since the entries were admitted.
func (r *Replica) checkApplied(entries []kv.Entry, applied []kv.Applied) {
	for i := range entries {
		e := &entries[i]
		a := &applied[i]
		if a.Held.IsZero() { // The store has not considered the entry.
			continue
		}
		if a.Held.Compare(a.Was) < 0 || a.Held.Compare(e.Version) < 0 {
			invariant.Violated("a store keeps the highest version", "%s had %q at %v, was offered %v, and holds %v", r.name, e.Key, a.Was, e.Version, a.Held)
		}
		stored := a.Held == e.Version && a.Was != a.Held
		if stored && r.Promises.refuse(e.Key, e.Version) {
			invariant.Violated("no entry is stored below a promise", "%s stored %q at %v, and has promised %v", r.name, e.Key, e.Version, r.Promises.of(e.Key))
		}
	}
}

// checkChange checks the new marks of a partition. Both are 0 when the partition is emptied; see marks.reset.
func (m *partitionMark) checkChange(saved, active uint64) {
	if active > saved {
		invariant.Violated("only a saved mark is active", "%d is active, and %d is saved", active, saved)
	}
	if emptied := saved == 0; !emptied {
		invariant.OnlyRises("a saved mark", m.saved.Load(), saved)
		invariant.OnlyRises("an active mark", m.active.Load(), active)
	}
}

// checkLoadedMarks checks that an earlier process saved each GC threshold before the mark, and removed it after the mark.
func (r *Replica) checkLoadedMarks() {
	for p := range r.marks.of {
		if r.Mark(p) > r.thresholds.of(p) {
			invariant.Violated("a mark is not above its GC threshold", "%s has mark %d and threshold %d for partition %d", r.name, r.Mark(p), r.thresholds.of(p), p)
		}
	}
}

// checkChange checks the new threshold of a partition. It is 0 when the partition is emptied; see thresholds.reset.
func (h *thresholds) checkChange(partition int, time uint64) {
	if emptied := time == 0; !emptied {
		invariant.OnlyRises("a GC threshold", h.of(partition), time)
	}
	if last := h.clock.Last(); last < time {
		invariant.Violated("the HLC is not below a GC threshold", "it is %d, and the threshold of partition %d is %d", last, partition, time)
	}
}

// checkCovered checks that a restart would honor the promises that are about to be answered. covered is the highest
// time among the ballots that rely on the ceiling, or 0.
func (r *Replica) checkCovered(covered uint64) {
	ceiling := r.Promises.ceiling.Load()
	if r.Promises.meta != nil && covered > 0 && covered >= ceiling {
		invariant.Violated("the saved ceiling is above the ballots that rely on it", "%s has ceiling %d, and answers ballot %d", r.name, ceiling, covered)
	}
}

// checkChange checks the flush times that are about to be published.
func (f *flushes) checkChange(next *FlushTimes) {
	if old := f.times.Load(); old != nil {
		for db := range next {
			invariant.OnlyRises("a flush time", old[db], next[db])
		}
	}
}
