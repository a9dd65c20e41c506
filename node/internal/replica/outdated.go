package replica

import (
	"context"
	"slices"

	"github.com/thunderdb/thunderdb/internal/store/drop"
	"github.com/thunderdb/thunderdb/internal/vocab/damage"
	"github.com/thunderdb/thunderdb/kv"
)

// A store that cannot be scanned keeps the entries of partitions that have moved to other nodes. Those entries
// would be stale if the partition came back. So the node records which partitions it has given up, and
// truncates the whole store when one of them returns. Such a store is a cache, so this only causes misses.

// outdatedName is the metadata key for the list of partitions that may have stale entries.
const outdatedName = "outdated"

// LeaveOutdated records that partitions have moved away, but that their entries remain in the store.
func (r *Replica) LeaveOutdated(ctx context.Context, partitions []int) error {
	meta, ok := r.store.(kv.Metadata)
	if !ok {
		return nil
	}
	known, err := outdated(ctx, meta)
	if err != nil {
		return err
	}
	all := slices.Concat(known, partitions)
	slices.Sort(all)
	return saveOutdated(ctx, meta, slices.Compact(all))
}

// Empty removes all entries of partitions that have moved to another node, or that this node is about to
// receive. A store that cannot be scanned is instead truncated, if [Replica.LeaveOutdated] has recorded one of
// them.
func (r *Replica) Empty(ctx context.Context, partitions []int) error {
	if len(partitions) == 0 {
		return nil
	}
	r.floor.lift(partitions)
	if r.trees == nil {
		return r.forgetOutdated(ctx, partitions)
	}
	if err := r.marks.reset(ctx, partitions); err != nil {
		return err
	}
	for _, p := range partitions {
		r.trees.Begin(p)
		r.trees.Forget(p)
		defer r.trees.End(p)
		defer r.census.Written(p)
	}
	_, epoch := r.gate.Emptied()
	if err := drop.Empty(damage.Repairing(ctx), r.store, partitions); err != nil {
		return err
	}
	if r.thresholds != nil {
		if err := r.thresholds.reset(ctx, partitions); err != nil {
			return err
		}
	}
	if r.damage == nil {
		return nil
	}
	if err := r.refills.lift(ctx, partitions); err != nil {
		return err
	}
	return r.damage.Repaired(partitions, epoch) // No quorum relies on their old entries, so no repair is needed.
}

// forgetOutdated truncates the store if it may have stale entries in any of the partitions.
func (r *Replica) forgetOutdated(ctx context.Context, partitions []int) error {
	meta, ok := r.store.(kv.Metadata)
	truncater, truncates := r.store.(kv.Truncater)
	if !ok || !truncates {
		return nil
	}
	known, err := outdated(ctx, meta)
	if err != nil || !slices.ContainsFunc(partitions, func(p int) bool { return slices.Contains(known, p) }) {
		return err
	}
	if err := truncater.Truncate(ctx); err != nil {
		return err
	}
	return saveOutdated(ctx, meta, []int{})
}

func outdated(ctx context.Context, meta kv.Metadata) (known []int, err error) {
	_, err = kv.LoadJSON(ctx, meta, outdatedName, "the outdated partitions", &known)
	return known, err
}

func saveOutdated(ctx context.Context, meta kv.Metadata, partitions []int) error {
	return kv.SaveJSON(ctx, meta, outdatedName, "the outdated partitions", partitions)
}
