package coordinator

import (
	"cmp"
	"context"
	"errors"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/topology"
)

// This file has the operations that package maintenance runs on all replicas of a key.

// Settle restamps a key, which ends the promises to writers that have failed; see [maintenance.Coordinator].
func (c *Coordinator) Settle(ctx context.Context, key []byte) error {
	for {
		if err := c.admitAndSettle(ctx, key); !errors.Is(err, errYielded) || ctx.Err() != nil {
			return err
		}
	}
}

// admitAndSettle is Settle under the current ring state.
func (c *Coordinator) admitAndSettle(ctx context.Context, key []byte) error {
	a, err := c.admit(ctx, 0, 0)
	if err != nil {
		return err
	}
	defer a.release()
	if !a.s.Holds(c.Self.ID, a.s.Ring.Partition(key)) {
		c.Replica.Promises.Drop(key) // This node's vote no longer counts, and its copy will be deleted.
		return nil
	}
	// A majority is tried first, because a removed replica may be up.
	err = acceptors{c: c, s: a.s}.restamp(ctx, key)
	if err == nil || errors.Is(err, errYielded) || ctx.Err() != nil {
		return err
	}
	plan := c.majorityPlan(a.s, key)
	fallback := acceptors{c: c, s: a.s}
	if c.mayInviteDamaged(a.s, key) {
		fallback.damaged = c.damagedReplicas(ctx, a.s, &plan, key)
		_, fallback.holders = c.newestOfAllReplicas(ctx, a.s, &plan, key)
	}
	fallback.survivors = plan.UseSurvivors(a.s)
	if fallback.hasUsualQuorums() {
		return err
	}
	return fallback.restamp(ctx, key)
}

// Purge removes entries from all their replicas, and returns how many all have removed, and the first error; see
// [maintenance.Coordinator].
func (c *Coordinator) Purge(ctx context.Context, s *topology.State, refs []kv.Ref) (purged int, first error) {
	ops := make([]kv.Op, len(refs))
	plans := make([]topology.ReplicaPlan, len(refs))
	for i, ref := range refs {
		ops[i] = kv.Op{Verb: kv.Purge, Entry: kv.Entry{Key: ref.Key, Version: ref.Version}}
		plans[i], _ = topology.ReplicasOf(s, s.Ring.Partition(ref.Key), kv.All, c.Self.ID) // Every ring can provide kv.All.
	}
	r := c.newRound(s, ops, plans, 0)
	r.run(ctx, notNew)
	for i := range ops {
		_, err := r.outcome(ctx, i)
		if err == nil {
			purged++
		}
		first = cmp.Or(first, err)
	}
	return purged, first
}
