package replica

import (
	"context"
	"slices"

	"github.com/thunderdb/thunderdb/internal/vocab/damage"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/attempt"
)

// A replica casts no vote on a damaged partition, because its store fails all reads and writes there. Only the
// repair of the partition gets past that; see node/internal/healing.

// IsDamaged reports whether the store has closed a partition.
func (r *Replica) IsDamaged(partition int) bool { return r.gate.IsClosed(partition) }

// BeginRefill drops what this replica has claimed about the lost entries of damaged partitions, and keeps what it has
// promised about them.
func (r *Replica) BeginRefill(ctx context.Context, partitions []int) error {
	// A promise ends when its entry is stored. That entry may be lost here, and still on its way to another replica.
	floor, err := r.refills.raise(ctx, partitions, max(r.Promises.ceiling.Load(), r.flushes.hlc.Last()+1))
	if err != nil {
		return err
	}
	if err := r.coverRefillFloor(ctx, floor, r.clock.Passed()); err != nil {
		return err
	}
	r.flushes.hlc.Observe(floor)
	r.floor.raise(partitions, floor)
	// Unlike the floor, a promise also refuses the entry that the sources agree on. With two replicas, no round could
	// end it before the repair.
	r.Promises.dropBelow(floor, func(key []byte) bool { return slices.Contains(partitions, kv.Partition(key, r.partitions)) })
	r.Log.Forget()
	for _, p := range partitions {
		r.trees.Forget(p)
	}
	if err := r.marks.reset(ctx, partitions); err != nil || r.thresholds == nil {
		return err
	}
	return r.thresholds.reset(ctx, partitions)
}

// Refilling returns [Replica.Local] for the repair of damaged partitions. Before entries are applied, prepare may
// set the tags of their operations.
func (r *Replica) Refilling(incoming bool, prepare func(context.Context, []kv.Op)) *Local {
	l := r.Local(incoming)
	l.refills = true
	l.prepare = prepare
	return l
}

// TagRecovered marks entries that may be the last copy, which neither a GC threshold nor a promise floor refuses.
func TagRecovered(_ context.Context, ops []kv.Op) {
	for i := range ops {
		ops[i].Tag = []byte(attempt.Recovered)
	}
}

// Salvage stores the entries of damaged partitions that the store can still read from its damaged files.
func (r *Replica) Salvage(ctx context.Context, partitions []int) error {
	local := r.Refilling(true, TagRecovered)
	return r.damage.Salvage(ctx, partitions, func(entries []kv.Entry) error {
		_, err := local.Apply(ctx, entries)
		return err
	})
}

// SalvageSetAside stores the entries that can still be read from a database that was set aside, except for those
// that a flush covers. The node must not be a member yet.
func (r *Replica) SalvageSetAside(ctx context.Context, flushed FlushTimes) error {
	ctx = damage.Repairing(ctx)
	return damage.LossOf(r.store).SalvageSetAside(ctx, func(entries []kv.Entry) error {
		entries = slices.DeleteFunc(entries, func(e kv.Entry) bool { return flushed.Covers(e.Key, e.Version) })
		applied := make([]kv.Applied, len(entries))
		return r.change(entries, func() error { return r.store.Apply(ctx, entries, applied) }, applied)
	})
}

// SavedFlushes returns the flush times in a store's metadata.
func SavedFlushes(ctx context.Context, meta kv.Metadata) (FlushTimes, error) {
	var saved flushRecord
	_, err := kv.LoadJSON(ctx, meta, flushesName, flushesWhat, &saved)
	return saved.Times, err
}
