package coordinator

import (
	"context"
	"slices"
	"time"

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
//  3. A claim can make a concurrent write at the owner fail, whose ticket then lets it be retried. Writes at another
//     consistency level have none. So while clients send those, all claims go to the owners.
//
// direct_claims_model_test.go checks these rules.

// ProposeDirectly tries to run the operations at the given indexes, for which [claim.MayBypassOwner] holds. It returns
// the indexes of those that have not succeeded. They may have been applied, and it may have changed their conditions for that.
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
		result := &part.results[i]
		if i < count && result.Err == nil {
			results[index] = *result
			continue
		}
		rest = append(rest, index)
		isOnMajority := result.Receipt.Answered >= result.Receipt.Need && !result.Entry.Version.IsZero()
		if isOnMajority && ops[index].Verb == kv.Put { // Only the owner's vote is missing, so it must store the claim again.
			ops[index].If = &kv.Condition{Matches: true, Match: []kv.Version{result.Entry.Version}}
		}
	}
	return rest
}

// mayProposeDirectly reports whether the operations can be offered, and all their replicas are prompt.
func (c *Coordinator) mayProposeDirectly(a *admittedCall, ops []kv.Op) bool {
	replicas := c.acceptorsOf(a)
	if c.Replica.HasUnticketedWriters() || !replicas.MayOffer(ops) {
		return false
	}
	voters := newVoters(c, a.s.Ring.Members())
	for i := range ops {
		others, _ := replicas.otherReplicas(a.s.Ring.Partition(ops[i].Key))
		for _, at := range others {
			if at != none && !voters.isPrompt(at) {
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

// ownerInPlan is the index of a key's owner in its plan, if only one ring is live.
const ownerInPlan = 0

// awaitOwners waits until the round is decided. After some time, it fails the claims that lack only their owner's vote. That
// owner's disk may hang, which it can bypass as their coordinator.
func (r *round) awaitOwners(ctx context.Context, patience time.Duration) {
	timeout := time.NewTimer(patience)
	defer timeout.Stop()
	for isOpen := true; isOpen; {
		isOpen = r.awaitProgress(ctx, timeout.C)
	}
	now := time.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	for i := range r.tallies {
		t := &r.tallies[i]
		if !t.decided && t.in(stored).Count() >= quorum.Majority(t.plan.N) {
			t.decided = true
			r.noteDecided()
			r.c.lateVoters.avoid(t.plan.Members[ownerInPlan].Storage, now)
		}
	}
}

// requireOwner applies rule 2 to the plan of a direct proposal. A new claim is always an offer.
func requireOwner(op *kv.Op, plan *topology.ReplicaPlan) {
	if opkind.IsOffer(op) && claim.Is(&op.Entry) && plan.Self != ownerInPlan {
		plan.Write = slices.Insert(plan.Write, 0, quorum.Group{Of: quorum.Mask(0).With(ownerInPlan), Need: 1})
	}
}
