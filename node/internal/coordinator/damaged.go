package coordinator

import (
	"context"
	"errors"
	"fmt"

	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/internal/vocab/damage"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/quorum"
	"github.com/thunderdb/thunderdb/node/topology"
)

// The repair of a damaged partition may need a rewrite, while a live ring has no majority without the damaged
// replicas. So the repairing node invites them to its prepare round. test/model/ringmodel/repair.go checks the rules:
//
//  1. An invited replica promises, and answers with what it has copied so far (node/internal/replica/damage.go).
//  2. The round also needs N-W+1 replicas of the ring that is read which were not invited. They have every
//     acknowledged write.
//  3. That holds only while the ring is live. So the round fails if this node's reads have moved.
//
// The accept round is the usual one. It has no quorum, but leaves the entry on the intact replicas, and the repair
// copies it from there.

var errReadsMoved = fmt.Errorf("%w: reads have moved to a newer ring", peer.ErrUnavailable)

// mayInviteDamaged reports whether this node is repairing a key's partition. A removed node does not keep a ring
// live, so rule 3 would not protect it.
func (c *Coordinator) mayInviteDamaged(s *topology.State, key []byte) bool {
	partition := s.Ring.Partition(key)
	return c.Replica.IsDamaged(partition) && s.Coordinates(c.Self.ID, partition) && !s.Forgotten(c.Self.ID)
}

// damagedReplicas asks all replicas of a key, and returns those that have closed its partition.
func (c *Coordinator) damagedReplicas(ctx context.Context, s *topology.State, plan *topology.ReplicaPlan, key []byte) (damaged quorum.Mask) {
	errs := make([]error, len(plan.Members))
	inParallel(len(plan.Members), func(at int) func() {
		return func() { errs[at] = c.Transport.Ask(ctx, s, plan.Members[at], opkind.NewRead(key, false)).Err }
	})
	for at, err := range errs {
		if errors.Is(err, damage.ErrPartition) {
			damaged = damaged.With(at)
		}
	}
	return damaged
}

// inviteDamaged applies rule 1 to the operations of a pre-vote or prepare round.
func (a acceptors) inviteDamaged(ops []kv.Op) {
	if a.damaged == 0 {
		return
	}
	for i := range ops {
		for at, m := range a.c.majorityPlan(a.s, ops[i].Key).Members {
			if a.damaged.Has(at) {
				opkind.Invite(&ops[i], m.Storage)
			}
		}
	}
}

// intactQuorum returns the quorum of rule 2.
func intactQuorum(plan *topology.ReplicaPlan, damaged quorum.Mask) quorum.Group {
	count := plan.Read.Of.Count()
	return quorum.Group{Of: plan.Read.Of &^ damaged, Need: count - quorum.Majority(count) + 1}
}

// readsHaveMoved reports whether this node no longer reads the same ring as under s.
func (c *Coordinator) readsHaveMoved(s *topology.State) bool {
	return c.Self.Keeper.State().Read.Version() != s.Read.Version()
}
