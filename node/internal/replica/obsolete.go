package replica

import (
	"context"
	"errors"

	"github.com/thunderdb/thunderdb/internal/evict"
	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/gcrule"
	"github.com/thunderdb/thunderdb/node/quorum"
)

// AnswerOf converts a replica's result of a read or a promise into a [quorum.Answer]. Such a result has no
// receipt, so Receipt.Ring carries the mark.
func AnswerOf(replica int, r *kv.Result, full bool) quorum.Answer {
	return quorum.Answer{Replica: replica, Entry: r.Entry, Full: full, Mark: r.Receipt.Ring}
}

// Missing reports whether a replica that answers with e holds no entry: e is zero, the tombstone
// of a flush, or an eviction floor.
func Missing(e *kv.Entry) bool { return !e.Version.Written() || evict.IsFloor(e.Version) }

// Obsolete reports whether the answer by proves that the entry in held was deleted, or can never reach a majority.
// That requires that by has no entry, although its mark is above the entry's version; see [Replica.Mark]. passed
// is a time in Unix milliseconds that a majority of the clocks has reached.
//
// A live value is not obsolete if its own replica's mark is at least as high, because the other store must then
// have lost it. Entries below a flush time or an eviction floor are left to the rules for flushes and eviction.
func Obsolete(held, by *quorum.Answer, passed int64) bool {
	e := &held.Entry
	return Missing(&by.Entry) && !Missing(e) && e.Version.Time < by.Mark && e.Version.Compare(by.Entry.Version) > 0 &&
		(held.Mark < by.Mark || !e.Live(passed))
}

// readMarked reads entries for another replica or a coordinator, and adds marks and eviction floors to the
// results.
func (r *Replica) readMarked(ctx context.Context, ops []kv.Op, results []kv.Result, room int) {
	before := r.marks.changes.Load()
	asked := r.askedThresholds(ops)
	r.Read(ctx, ops, results, room)
	for i := range ops {
		for since := before; !r.addMark(&ops[i], &results[i], since); {
			since = r.marks.changes.Load()
			r.Read(ctx, ops[i:i+1], results[i:i+1], 0)
		}
	}
	for i, below := range asked {
		if below == r.removedBelow(ops[i].Key) { // A bound that changed during the read may not apply to its result.
			opkind.ReportPurgeTime(&results[i].Entry, below)
		}
	}
	r.finishCacheReads(ops, results)
}

// askedThresholds returns, for each read that requests it, the timestamp below which its key may have been purged
// or evicted. The other elements are 0. It returns nil if no read requests one.
func (r *Replica) askedThresholds(ops []kv.Op) (asked []uint64) {
	for i := range ops {
		if !opkind.AsksPurgeTime(&ops[i]) {
			continue
		}
		if asked == nil {
			asked = make([]uint64, len(ops))
		}
		asked[i] = r.removedBelow(ops[i].Key)
	}
	return asked
}

// removedBelow returns the Version.Time below which a key's writes may have been purged or evicted. It is never 0.
func (r *Replica) removedBelow(key []byte) uint64 {
	return max(r.PurgedBelow(key), r.Floor(key).Time+1)
}

// addMark adds the partition's mark to the result of a read: the active mark if the key is missing, and otherwise
// the saved one. before is the value of marks.changes from before the read. addMark returns false if the mark has
// changed since, in which case the read must be repeated.
func (r *Replica) addMark(op *kv.Op, result *kv.Result, before uint64) bool {
	if r.marks.highest.Load() == 0 || readFailed(result) || r.Disabled == gcrule.Outrank {
		result.Receipt.Ring = 0
		return true
	}
	m := &r.marks.of[kv.Partition(op.Key, r.partitions)]
	result.Receipt.Ring = m.saved.Load()
	if Missing(&result.Entry) {
		result.Receipt.Ring = m.active.Load()
	}
	return m.changed.Load() <= before
}

// NoteMark records the active mark with which another replica has answered for a key.
func (r *Replica) NoteMark(key []byte, mark uint64) {
	seen := &r.marks.of[kv.Partition(key, r.partitions)].seen
	for was := seen.Load(); was < mark && !seen.CompareAndSwap(was, mark); {
		was = seen.Load()
	}
}

// PurgedBelow returns the Version.Time below which a key's tombstones may have been purged, here or
// on a replica that has answered this node.
func (r *Replica) PurgedBelow(key []byte) uint64 {
	return max(r.Threshold(key), r.marks.of[kv.Partition(key, r.partitions)].seen.Load())
}

// discard removes exactly these versions, which another replica's mark has made obsolete.
func (r *Replica) discard(ctx context.Context, purger kv.Purger, refs []kv.Ref) error {
	count, err := r.purgeRefs(ctx, purger, refs)
	r.thresholds.purged.Add(count)
	for _, ref := range refs { // Discarded entries may be live values, which affect the key counts.
		r.census.WrittenKey(kv.Partition(ref.Key, r.partitions), ref.Key)
	}
	return err
}

// readFailed reports whether a read has neither found its key nor shown that it is missing.
func readFailed(result *kv.Result) bool {
	return result.Err != nil && !errors.Is(result.Err, kv.ErrNotFound)
}
