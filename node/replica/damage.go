package replica

import (
	"context"
	"errors"
	"slices"

	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/internal/vocab/damage"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/attempt"
)

// A replica casts no vote on a damaged partition, because its store fails all reads and writes there. Only the
// repair of the partition gets past that; see node/internal/recovery.

// IsDamaged reports whether the store has closed a partition because it is damaged.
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
	// Unlike the floor, a promise also refuses the entry that the sources agree on. An invited one must go on doing
	// so, because the drain may not have waited for its round.
	r.Promises.dropIf(func(key []byte, made promise) bool { return !made.invited && r.floorCovers(partitions, key, made) })
	r.Log.Forget()
	for _, p := range partitions {
		r.trees.Forget(p)
	}
	if err := r.marks.reset(ctx, partitions); err != nil || r.thresholds == nil {
		return err
	}
	return r.thresholds.reset(ctx, partitions)
}

// floorCovers reports whether a key is in one of the partitions, and its promise is below their floor.
func (r *Replica) floorCovers(partitions []int, key []byte, made promise) bool {
	return made.version.Time < r.floorOf(key) && slices.Contains(partitions, kv.Partition(key, r.partitions))
}

// isInvited reports whether the coordinator of a Promise or Withdraw knows that this replica is damaged, and so does not
// rely on its entry; see node/internal/coordinator/damaged.go.
func (r *Replica) isInvited(op *kv.Op) bool {
	return slices.ContainsFunc(opkind.Invited(op), func(storage uint64) bool {
		m := r.keeper.State().Member(storage)
		return m != nil && m.Name == r.name
	})
}

// promiseIfInvited gives the promises that have failed because of damage, if they invite this replica. It answers
// with what the repair has copied so far.
func (r *Replica) promiseIfInvited(ctx context.Context, ring uint64, ops []kv.Op, results []kv.Result) {
	for i := range ops {
		if errors.Is(results[i].Err, damage.ErrPartition) && r.isInvited(&ops[i]) {
			r.promise(damage.Repairing(ctx), ring, ops[i:i+1], results[i:i+1], 0)
			results[i].Receipt = kv.Receipt{} // It carries the mark, which would claim that the copy is complete.
		}
	}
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
	// A recovery has too few sources for the round that would end an invited promise.
	r.Promises.dropIf(func(key []byte, made promise) bool { return r.floorCovers(partitions, key, made) })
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
