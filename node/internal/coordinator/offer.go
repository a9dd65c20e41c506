package coordinator

import (
	"context"
	"time"

	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/caspaxos"
	"github.com/thunderdb/thunderdb/node/internal/ranking"
	"github.com/thunderdb/thunderdb/node/internal/replica"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/quorum"
	"github.com/thunderdb/thunderdb/ring"
)

// This file decides when a conditional write is an offer (see package caspaxos), and offer_round.go sends it.
//
// An offer saves a round trip, but this node's replica stores it after another. That must not cost more:
//
//   - If its store is much quicker than a round trip, one other replica suffices.
//   - Otherwise both others must answer at about the same time. They are then a majority, so this node needs no fsync.

// MayOffer implements [caspaxos.Offerer].
func (a acceptors) MayOffer(ops []kv.Op) bool {
	c := a.c
	if !a.allowsOffers() {
		return false
	}
	needsBoth := c.needsBothVotes()
	if needsBoth && !c.Replica.SkipsSyncs() {
		return false
	}
	members := a.s.Ring.Members()
	voters := newVoters(c, members)
	for i := range ops {
		partition := a.s.Ring.Partition(ops[i].Key)
		others, isReplica := a.otherReplicas(partition)
		if !isReplica || (!c.outages.empty() && c.outages.has(partition)) {
			return false
		}
		if needsBoth && !voters.answerTogether(others) {
			return false
		}
		if !voters.anyResponsive(others) {
			return false
		}
	}
	return true
}

// allowsOffers reports whether any key may be offered. A prepare round asks more of its replicas than an offer
// can, both with an eviction policy and when stores are nearly full.
func (a acceptors) allowsOffers() bool {
	c := a.c
	isOrdinaryRound := a.hasUsualQuorums() && a.holders == 0 && !a.s.GaveUp(a.s.Ring)
	hasPlainStores := c.Eviction.Cache == nil && !c.Space.AnyLow()
	isEnabled := isSettledMember(a.s) && c.Self.Levels.Enabled(feature.QuickWrites)
	if !isOrdinaryRound || !hasPlainStores || !isEnabled {
		return false
	}
	return c.Transport.OwnRank(ranking.ForOffer) == ranking.Healthy && !c.lateVoters.has(c.Self.ID, time.Now())
}

// replicaPair is the indexes in a ring's members of a key's other replicas. The second may be none.
type replicaPair [2]int

// otherReplicas returns a partition's other replicas, and reports whether this node is one of two or three.
func (a acceptors) otherReplicas(partition int) (others replicaPair, ok bool) {
	replicas := a.s.Ring.Replicas(partition)
	others = replicaPair{none, none}
	found := 0
	for _, at := range replicas {
		if at == a.s.Self {
			continue
		}
		if found == len(others) {
			return others, false
		}
		others[found] = at
		found++
	}
	return others, found > 0 && found < len(replicas)
}

// needsBothVotes reports whether this node's store is too slow to take an offer after only one other replica has. Some
// stores take as long again to read the key.
func (c *Coordinator) needsBothVotes() bool {
	return 2*c.Replica.WriteTime() > c.Self.Distances.Usual()
}

// voters caches the state of the members for one batch.
type voters struct {
	c          *Coordinator
	members    []ring.Member
	now        time.Time
	responsive map[int]bool
}

func newVoters(c *Coordinator, members []ring.Member) *voters {
	return &voters{c: c, members: members, now: time.Now(), responsive: map[int]bool{}}
}

// isResponsive reports whether a round may wait for another member.
func (v *voters) isResponsive(at int) bool {
	if at == none {
		return false
	}
	isResponsive, isKnown := v.responsive[at]
	if !isKnown {
		m := &v.members[at]
		isResponsive = v.c.Transport.Rank(m, ranking.ForCoordinator) == ranking.Healthy && !v.c.isSilent(m, v.now)
		v.responsive[at] = isResponsive
	}
	return isResponsive
}

func (v *voters) anyResponsive(pair replicaPair) bool {
	return v.isResponsive(pair[0]) || v.isResponsive(pair[1])
}

// isPrompt reports whether a member is responsive, and has not been late.
func (v *voters) isPrompt(at int) bool {
	return v.isResponsive(at) && !v.c.lateVoters.has(v.members[at].Storage, v.now)
}

// answerTogether reports whether two members are likely to vote at about the same time.
func (v *voters) answerTogether(pair replicaPair) bool {
	if !v.isPrompt(pair[0]) || !v.isPrompt(pair[1]) {
		return false
	}
	a := v.members[pair[0]].Name
	b := v.members[pair[1]].Name
	distances := v.c.Self.Distances
	return !distances.Nearer(a, b) && !distances.Nearer(b, a)
}

// PromiseOwn implements [caspaxos.Offerer].
func (a acceptors) PromiseOwn(ctx context.Context, ops []kv.Op) []caspaxos.OwnPromise {
	c := a.c
	promises := make([]caspaxos.OwnPromise, len(ops))
	call := &peer.Call{Lane: peer.ReplicaWrites, Ring: a.s.Version(), Ops: ops, Results: make([]kv.Result, len(ops))}
	if err := c.Replica.ServeBriefly(ctx, call); err != nil {
		c.lateVoters.avoid(c.Self.ID, time.Now())
		for i := range promises {
			promises[i].Err = err
		}
		return promises
	}
	for i := range ops {
		key := ops[i].Key
		answers := []quorum.Answer{replica.AnswerOf(0, &call.Results[i], false)}
		held := c.newestToRestamp(answers).entry
		held.Key = key
		promises[i] = caspaxos.OwnPromise{Held: held, PurgedBelow: c.Replica.PurgedBelow(key), Err: call.Results[i].Err}
	}
	return promises
}

// WithdrawOwn implements [caspaxos.Offerer].
func (a acceptors) WithdrawOwn(key []byte, ballot kv.Version) {
	a.c.Replica.Promises.Withdraw(key, ballot)
}
