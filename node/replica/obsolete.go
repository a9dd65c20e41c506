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

// Obsolete reports whether one answer proves that the entry in another was deleted, or can never
// reach a majority. passed is a Unix millisecond that a majority of the clocks has reached.
//
// A value under an equal mark is not obsolete: the other store has lost it. Entries below a flush
// or an eviction floor follow the rules of those.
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
		if below == r.removedBelow(ops[i].Key) { // Otherwise it may not describe what was read.
			opkind.ReportPurgeTime(&results[i].Entry, below)
		}
	}
	r.finishCacheReads(ops, results)
}

// askedThresholds returns removedBelow for the reads that ask for it, and 0 for the others. It returns nil if none does.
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

// addMark adds its mark to the result of a read: the active one if the key is missing, else the
// saved one. It returns false if the mark has changed since marks.changes was before, because it
// may not describe what was read then.
func (r *Replica) addMark(op *kv.Op, result *kv.Result, before uint64) bool {
	if r.marks.highest.Load() == 0 || result.Err != nil && !errors.Is(result.Err, kv.ErrNotFound) || r.Disabled == gcrule.Outrank {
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
	for _, ref := range refs { // they may be values
		r.census.WrittenKey(kv.Partition(ref.Key, r.partitions), ref.Key)
	}
	return err
}
