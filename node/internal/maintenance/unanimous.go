package maintenance

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/evict"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/replica"
	"github.com/thunderdb/thunderdb/node/quorum"
)

// Collection without marks needs every replica, but none of them has to be complete:
//
//  1. Confirm that every replica holds each tombstone, and hence no older value.
//  2. Have every replica save the cutoff as its GC threshold. It then rejects older values of keys
//     that it does not hold, however long they were delayed. A replica that knows a newer ring
//     refuses, because step 1 has missed the replicas of that ring.
//  3. Purge exactly the confirmed versions. After a partial failure, repair spreads the tombstones
//     again, and a later pass purges them.

// confirm removes from the batch the tombstones for which a replica's answer is not enough, and from
// the sets the partitions that have none left.
func (c *collection) confirm(ctx context.Context, sets replicaSets, enough func(held *kv.Result, tombstone kv.Version) bool) {
	var mu sync.Mutex // guards lacking
	lacking := map[string]bool{}
	c.each(ctx, sets, func(ctx context.Context, with *replica.Remote, partitions []int) []int {
		for refs := range slices.Chunk(c.refs(partitions), tombstonesPerCall) {
			found := with.Versions(ctx, refs)
			if failure(found) == nil {
				timelimit.Heartbeat(ctx)
			}
			mu.Lock()
			for i := range found {
				if !enough(&found[i], refs[i].Version) {
					lacking[string(refs[i].Key)] = true
				}
			}
			mu.Unlock()
		}
		return nil
	})
	maps.DeleteFunc(sets, func(p int, _ quorum.Mask) bool {
		c.batch[p] = slices.DeleteFunc(c.batch[p], func(ref kv.Ref) bool { return lacking[string(ref.Key)] })
		return len(c.batch[p]) == 0
	})
}

// purgeUnanimous collects the partitions of the sets, which have all replicas.
func (c *collection) purgeUnanimous(ctx context.Context, sets replicaSets) error {
	c.confirm(ctx, sets, confirms)
	threshold := kv.Reading(c.plan.Cutoff)
	sets = c.each(ctx, sets, func(ctx context.Context, to *replica.Remote, partitions []int) []int {
		if to.RaiseThresholds(ctx, threshold, partitions) != nil {
			return nil
		}
		return partitions
	})
	maps.DeleteFunc(sets, func(p int, set quorum.Mask) bool { return !c.all(p, set) })
	if len(sets) == 0 {
		return nil
	}
	saving, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	partitions := slices.Sorted(maps.Keys(sets))
	if err := c.Replica.RaiseThresholds(saving, c.s.Version(), threshold, partitions); err != nil {
		return err
	}
	c.purgeEverywhere(ctx, partitions)
	return nil
}

// confirms reports whether a replica's answer shows that it holds a tombstone or has evicted it.
func confirms(held *kv.Result, tombstone kv.Version) bool {
	v := held.Entry.Version
	holdsTombstone := held.Err == nil && v == tombstone
	floorCoversIt := evict.IsFloor(v) && v.Time >= tombstone.Time
	return holdsTombstone || floorCoversIt
}

// purgeEverywhere purges the batch's tombstones of partitions on all their replicas.
func (c *collection) purgeEverywhere(ctx context.Context, partitions []int) {
	ctx, cancel := context.WithTimeout(ctx, maxStep)
	defer cancel()
	for refs := range slices.Chunk(c.refs(partitions), tombstonesPerCall) {
		purged, err := c.purgeOnAll(ctx, refs)
		if err != nil {
			c.report.PurgeErr = fmt.Errorf("purge tombstones: %w", err)
		}
		if purged == 0 {
			break
		}
	}
}

func (c *collection) purgeOnAll(ctx context.Context, refs []kv.Ref) (int, error) {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	purged, err := c.Coordinator.Purge(ctx, c.s, refs)
	if err != nil {
		err = cmp.Or(ctx.Err(), err)
	}
	return purged, err
}
