package maintenance

import (
	"context"
	"maps"
	"slices"
	"sync/atomic"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/evict"
	"github.com/thunderdb/thunderdb/internal/vocab/sizing"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/antientropy"
	"github.com/thunderdb/thunderdb/node/internal/gcrule"
	"github.com/thunderdb/thunderdb/node/internal/replica"
	"github.com/thunderdb/thunderdb/node/quorum"
	"github.com/thunderdb/thunderdb/ring"
)

// Collection with marks needs only a majority of each live ring (see package replica for marks, and
// test/model/ringmodel for the proof). Each step goes on with the replicas that completed the last:
//
//  1. Raise the GC threshold to the cutoff. No majority can store an older entry from then on.
//  2. Make the replicas agree below it (agree.go).
//  3. Save the cutoff as their mark, and then activate it.
//  4. Purge the tombstones on all replicas that are up.

// maxRewrites bounds the keys that one comparison rewrites, in case a full store lacks many.
const maxRewrites = 256

// purgeMarked collects the partitions of which enough replicas are repaired, and removes them from
// the batch.
func (c *collection) purgeMarked(ctx context.Context, repaired replicaSets) error {
	ring := c.s.Version()
	mark := kv.Reading(c.plan.Cutoff)
	own := c.Replica.Local(false)
	sets := replicaSets{}
	for p, set := range repaired {
		if c.marks(p) {
			sets[p] = set
		}
	}
	step := func(local func([]int) error, remote func(context.Context, *replica.Remote, []int) error) error {
		sets = c.enough(c.each(ctx, c.enough(sets), func(ctx context.Context, to *replica.Remote, partitions []int) []int {
			if remote(ctx, to, partitions) != nil {
				return nil
			}
			return partitions
		}))
		if len(sets) == 0 {
			return nil
		}
		return local(slices.Sorted(maps.Keys(sets)))
	}
	err := step(func(partitions []int) error { return c.Replica.RaiseThresholds(ctx, ring, mark, partitions) },
		func(ctx context.Context, to *replica.Remote, partitions []int) error {
			return to.RaiseThresholds(ctx, mark, partitions)
		})
	if err != nil {
		return err
	}
	// Unless this node and one other are a majority, the first round only completes this node.
	sets = c.each(ctx, sets, c.agree)
	if !c.s.Settled() || c.s.Ring.Copies() > 3 {
		sets = c.each(ctx, c.enough(sets), c.agree)
	}
	for _, activate := range []bool{false, true} {
		err := step(func(partitions []int) error { return own.Mark(ctx, ring, mark, partitions, activate) },
			func(ctx context.Context, to *replica.Remote, partitions []int) error {
				return to.Mark(ctx, mark, partitions, activate)
			})
		if err != nil {
			return err
		}
	}
	return c.purge(ctx, sets)
}

// marks reports whether a partition is collected with marks. Replicas that evict seldom agree, so
// they use marks only if they must.
func (c *collection) marks(p int) bool {
	to := c.plans[p]
	evicts := evict.CacheOf(c.Store) != nil || slices.ContainsFunc(to.Members, func(m *ring.Member) bool { return c.Peers.Evicts(m.Name) })
	return len(to.Members) > 1 && !lostReplicas(c.s) && !c.plan.Recovering &&
		(!evicts || !c.all(p, c.up[p]))
}

// enough returns the sets with which a pass may go on.
func (c *collection) enough(sets replicaSets) replicaSets {
	maps.DeleteFunc(sets, func(p int, set quorum.Mask) bool {
		to := c.plans[p]
		return !c.all(p, set) && (!c.partial || !to.Write.Reached(set.With(to.Self)))
	})
	return sets
}

// agree is step 2.
func (c *collection) agree(ctx context.Context, with *replica.Remote, partitions []int) []int {
	if c.Replica.Disabled == gcrule.Compare {
		return partitions
	}
	ctx = c.withHeadroom(ctx, with)
	local := c.Replica.Local(false)
	threshold := func(int) uint64 { return kv.Reading(c.plan.Cutoff) }
	var budget atomic.Int64
	budget.Store(maxRewrites)
	side := func(p purpose, to, from holder) *target {
		t := c.newTarget(p, to, from)
		t.Replica = agreeing(to, threshold)
		t.threshold = threshold
		t.rewrites = &budget
		return t
	}
	moved, _ := antientropy.Exchange(ctx, side(forCollectionPull, local, with), side(forCollectionPush, with, local), partitions, c.options)
	c.spread(ctx, moved.Refused, true)
	return moved.Done
}

// withHeadroom lets repairs use the reserve of full stores if a replica is down or a rebalance is
// stalled. No space is freed then unless these stores agree.
func (c *collection) withHeadroom(ctx context.Context, with *replica.Remote) context.Context {
	for p, set := range c.up {
		if c.partial && (!c.all(p, set) || !c.s.Settled()) {
			with.UseHeadroom()
			return sizing.AllowHeadroom(ctx)
		}
	}
	return ctx
}

// purge is step 4. Only a purge that all replicas are marked for is evidence of a later rollback.
func (c *collection) purge(ctx context.Context, marked replicaSets) error {
	collected := slices.Collect(maps.Keys(marked))
	// The comparison has trusted the digests, which do not show what was changed outside the node.
	c.confirm(ctx, marked, func(held *kv.Result, tombstone kv.Version) bool {
		if confirms(held, tombstone) {
			return true
		}
		return failure([]kv.Result{*held}) == nil && replica.Missing(&held.Entry)
	})
	var everywhere []int
	some := replicaSets{}
	for _, p := range slices.Sorted(maps.Keys(marked)) {
		if c.all(p, marked[p]) {
			everywhere = append(everywhere, p)
		} else {
			some[p] = c.up[p]
		}
	}
	c.purgeEverywhere(ctx, everywhere)
	discard := func(ctx context.Context, from holder, partitions []int) error {
		for refs := range slices.Chunk(c.refs(partitions), tombstonesPerCall) {
			if err := from.Discard(ctx, refs); err != nil {
				return err
			}
			timelimit.Heartbeat(ctx)
		}
		return nil
	}
	c.each(ctx, some, func(ctx context.Context, from *replica.Remote, partitions []int) []int {
		_ = discard(ctx, from, partitions) // repair discards what is left
		return nil
	})
	err := discard(ctx, c.Replica.Local(false), slices.Sorted(maps.Keys(some)))
	for _, p := range collected {
		delete(c.batch, p)
	}
	return err
}
