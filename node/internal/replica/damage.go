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

// BeginRefill prepares damaged partitions to be copied again from other replicas. It discards the state that
// describes their lost entries: digests, marks, GC thresholds and the write log. It raises their promise floor, so
// that earlier Paxos promises are still honored.
func (r *Replica) BeginRefill(ctx context.Context, partitions []int) error {
	// A promise ends when its entry is stored. That entry may be lost here, and still on its way to another replica.
	floor, err := r.refills.raise(ctx, partitions, max(r.Promises.ceiling.Load(), r.flushes.hlc.Last()+1))
	if err != nil {
		return err
	}
	r.flushes.hlc.Observe(floor)
	r.floor.raise(partitions, floor)
	// Drop the promises that the floor covers, because unlike the floor they would also reject the entry that the
	// source replicas agree on. Keep invited promises (see isInvited), because the repair may not have waited for
	// their Paxos rounds to finish.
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

// promiseIfInvited retries the prepare requests that failed on a damaged partition, if their coordinator knows of
// the damage; see isInvited. The results hold whatever the repair has copied so far.
func (r *Replica) promiseIfInvited(ctx context.Context, ring uint64, ops []kv.Op, results []kv.Result) {
	for i := range ops {
		if errors.Is(results[i].Err, damage.ErrPartition) && r.isInvited(&ops[i]) {
			r.promise(damage.Repairing(ctx), ring, ops[i:i+1], results[i:i+1], 0)
			results[i].Receipt = kv.Receipt{} // It carries the mark, which would claim that the copy is complete.
		}
	}
}

// Refilling returns a [Local] that can access damaged partitions, in order to repair them. incoming is described
// at [Replica.Local]. If prepare is not nil, it is called before each batch of writes and may set their tags.
func (r *Replica) Refilling(incoming bool, prepare func(context.Context, []kv.Op)) *Local {
	l := r.Local(incoming)
	l.refills = true
	l.prepare = prepare
	return l
}

// TagRecovered tags writes whose entries may be the last surviving copy. The tag exempts them from GC thresholds
// and promise floors.
func TagRecovered(_ context.Context, ops []kv.Op) {
	for i := range ops {
		ops[i].Tag = []byte(attempt.Recovered)
	}
}

// Salvage stores the entries of damaged partitions that the store can still read from its damaged files.
func (r *Replica) Salvage(ctx context.Context, partitions []int) error {
	// Drop invited promises too, because too few replicas are left for the Paxos round that would resolve them.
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
		return r.storeSalvaged(ctx, entries)
	})
}

// storeSalvaged stores entries without applying the admission rules.
func (r *Replica) storeSalvaged(ctx context.Context, entries []kv.Entry) error {
	r.flushes.pause.highest.raise(newestTime(entries))
	if err := r.future.coverAll(ctx, entries); err != nil {
		return err
	}
	applied := make([]kv.Applied, len(entries))
	return r.change(entries, func() error { return r.store.Apply(ctx, entries, applied) }, applied)
}

// SavedFlushes returns the flush times in a store's metadata.
func SavedFlushes(ctx context.Context, meta kv.Metadata) (FlushTimes, error) {
	var saved flushRecord
	_, err := kv.LoadJSON(ctx, meta, flushesName, flushesWhat, &saved)
	return saved.Times, err
}
