package coordinator

import (
	"context"
	"slices"

	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/caspaxos"
	"github.com/thunderdb/thunderdb/node/quorum"
	"github.com/thunderdb/thunderdb/node/topology"
)

// An executor's node proposes claims and write-backs itself if it is a replica of all their keys. That saves the round trip
// to their owners, and a release can follow its claim's ballot.
//
//  1. It makes one attempt, in one round. Whatever fails goes to the key's coordinator, because these writes can be repeated.
//  2. An owner's plain writes trust its own copy (trust.go). So a claim counts only if the owner has stored it, and no such
//     write had read the key before ([replica.Readers]). For the keys that this node owns, its locks ensure that.
//
// direct_claims_model_test.go checks these rules.

// ProposeDirectly tries to run the operations at the given indexes, for which [claim.MayBypassOwner] holds. It returns
// the indexes of those that have not succeeded. They may have been applied.
func (c *Coordinator) ProposeDirectly(ctx context.Context, ops []kv.Op, results []kv.Result, indexes []int) (rest []int) {
	a := &admittedCall{s: c.Self.Keeper.Acquire(), isDirect: true}
	defer a.release()
	part := runPart{indexes: indexes}
	part.fill(ops)
	if len(indexes) > caspaxos.MaxBatch || !c.mayProposeDirectly(a, part.ops) {
		return indexes
	}
	for i := range part.ops {
		part.ops[i].Tag = nil // It may be the ticket of an earlier try.
	}
	count := c.propose(ctx, a, part.ops, part.results)
	for i, index := range indexes {
		if i < count && part.results[i].Err == nil {
			results[index] = part.results[i]
		} else {
			rest = append(rest, index)
		}
	}
	return rest
}

// mayProposeDirectly reports whether the operations can be offered, and all their replicas are responsive.
func (c *Coordinator) mayProposeDirectly(a *admittedCall, ops []kv.Op) bool {
	replicas := c.acceptorsOf(a)
	if !replicas.MayOffer(ops) {
		return false
	}
	voters := newVoters(c, a.s.Ring.Members())
	for i := range ops {
		others, _ := replicas.otherReplicas(a.s.Ring.Partition(ops[i].Key))
		for _, at := range others {
			if at != none && !voters.isResponsive(at) {
				return false
			}
		}
	}
	return true
}

// ownedOps returns the operations whose keys this node owns.
func ownedOps(s *topology.State, ops []kv.Op) []kv.Op {
	return slices.DeleteFunc(slices.Clone(ops), func(op kv.Op) bool { return s.Ring.Owner(op.Key) != s.Self })
}

// requireOwner applies rule 2 to the plan of a direct proposal. A new claim is always an offer, and the owner is the
// plan's first member.
func requireOwner(op *kv.Op, plan *topology.ReplicaPlan) {
	const owner = 0
	if opkind.IsOffer(op) && claim.Is(&op.Entry) && plan.Self != owner {
		plan.Write = slices.Insert(plan.Write, 0, quorum.Group{Of: quorum.Mask(0).With(owner), Need: 1})
	}
}
