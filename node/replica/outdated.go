package replica

import (
	"context"
	"slices"

	"github.com/thunderdb/thunderdb/internal/store/drop"
	"github.com/thunderdb/thunderdb/internal/vocab/damage"
	"github.com/thunderdb/thunderdb/kv"
)

// A store that cannot list its entries keeps those of partitions that have
// moved away. Should one of these come back, they are out of date: so the node
// remembers which partitions it once held, and has the store forget everything
// when one of them returns. For a cache that is but a miss.

// outdatedName is what these partitions are saved under in the node's store.
const outdatedName = "outdated"

// LeaveOutdated remembers that entries of partitions stay behind.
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

// Empty makes sure that nothing is left of partitions, which are another's now or about to
// come here.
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
	return r.damage.Repaired(partitions, epoch) // No vote relies on what they have held.
}

// forgetOutdated makes sure that nothing old is left of partitions.
func (r *Replica) forgetOutdated(ctx context.Context, partitions []int) error {
	meta, ok := r.store.(kv.Metadata)
	truncater, truncates := kv.AsTruncater(r.store)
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
