package pebblekv

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/kv"
)

// How a partition is dropped:
//
//  1. Its entries with a TTL are purged one by one. The expiry index is not ordered by partition, and earlier
//     releases treat an index record without an entry as corruption.
//  2. One batch deletes its range, empties its summary, and subtracts that summary from the counts. Pebble's Excise
//     could not be part of that batch.
//  3. After a flush, Pebble deletes the tables inside the range. The reclaimer compacts the others; see reclaim_dropped.go.
//  4. Its keys leave the key index in the background; see keyindex_prune.go.
//
// The caller must purge a partition key by key if it is small, is closed because of damage, or has no summary.
const (
	// minDropBytes is the size of the smallest partition that is worth a range deletion, which has to lock all
	// keys and flush the memtables.
	minDropBytes = 256 << 10
	// dropBatch is how many partitions are dropped in one batch.
	dropBatch = 64
	// dropRecordBytes is the approximate size that each dropped partition adds to the batch.
	dropRecordBytes = 256
)

// dropper removes whole partitions of a store.
type dropper struct{ *Store }

// DropPartitions implements ability.Dropper.
func (d dropper) DropPartitions(ctx context.Context, partitions []int) error {
	return d.use(ctx, func(e *engine) error { return d.drop(ctx, e, partitions) })
}

func (d dropper) drop(ctx context.Context, e *engine, partitions []int) error {
	defer sleep.Wake(e.emptied)
	var large []int
	for _, p := range slices.Compact(slices.Sorted(slices.Values(partitions))) {
		if p < 0 || p >= e.partitions {
			return fmt.Errorf("no partition %d among %d", p, e.partitions)
		}
		if held, _, ok := e.droppable(p); ok && held.size() >= minDropBytes {
			large = append(large, p)
		}
	}
	for batch := range slices.Chunk(large, dropBatch) {
		for _, p := range batch {
			_, expiring, _ := e.droppable(p)
			if err := d.purgeExpiring(ctx, p, expiring); err != nil {
				return err
			}
		}
		if err := cmp.Or(ctx.Err(), e.writable()); err != nil {
			return err
		}
		if err := e.deleteRanges(batch); err != nil {
			return err
		}
		if err := e.reclaimer.releaseDropped(ctx); err != nil {
			return err
		}
	}
	return nil
}

// size returns about how many bytes the entries take before compression.
func (c counts) size() int64 { return c.bytes + c.entries*overhead }

// droppable returns the counts of a partition, and how many of its entries have a TTL. They are exact while all keys
// are locked. ok is false if the partition must be purged by key.
func (e *engine) droppable(partition int) (held counts, expiring int64, ok bool) {
	s, built := e.sums.Summary(partition)
	if !built || e.gate.IsClosed(partition) {
		return counts{}, 0, false
	}
	return counts{entries: s.Entries, keys: s.Keys(), bytes: s.Bytes}, s.Expiring(), true
}

// purgeExpiring purges the entries of a partition that have a TTL, until it has found the expected number.
func (s *Store) purgeExpiring(ctx context.Context, partition int, expected int64) error {
	var from []byte
	for expected > 0 {
		var refs []kv.Ref
		err := s.Scan(ctx, partition, from, func(e *kv.Entry) bool {
			if !e.Deleted && e.Expires != 0 {
				refs = append(refs, kv.Ref{Key: bytes.Clone(e.Key), Version: e.Version})
				expected--
			}
			return expected > 0 && len(refs) < bulkKeys
		})
		if err != nil || len(refs) == 0 {
			return err
		}
		if err := s.Purge(ctx, refs, nil); err != nil {
			return err
		}
		from = refs[len(refs)-1].Key
	}
	return nil
}

// deleteRanges deletes the given partitions, which must be distinct, in one batch (step 2). It skips any
// partition that has received a new entry with a TTL.
func (e *engine) deleteRanges(partitions []int) error {
	defer e.lockAll()()
	defer e.notifyUnknown(partitions)
	w := work{engine: e}
	w.begin(0)
	defer w.closeBatch()
	if err := e.room.admit(forPurge, int64(len(partitions))*dropRecordBytes, w.began); err != nil {
		return err
	}
	e.cached.invalidate(partitions, e.partitions)
	for _, p := range partitions {
		held, expiring, ok := e.droppable(p)
		if !ok || expiring > 0 {
			continue
		}
		if err := w.batch.DeleteRange(appendEntryKey(nil, p, nil), partitionEnd(p), nil); err != nil {
			return e.mapError("delete a partition", err)
		}
		if err := w.dropSummary(p); err != nil {
			return e.mapError("empty a summary", err)
		}
		w.delta = w.delta.minus(held)
		e.reclaimer.garbage.bytes.Add(held.size())
	}
	return w.commit(!e.noSync)
}
