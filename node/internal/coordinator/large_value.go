package coordinator

import (
	"context"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/internal/store/skew"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/ranking"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/quorum"
	"github.com/thunderdb/thunderdb/node/topology"
)

// This file keeps reads from sending a large value to replicas that are receiving it anyway:
//
//  1. The coordinator of a write stores the value only once another replica has (ownReplicaLast in
//     order.go). Until then, reads agree on the old entry, and repair nothing.
//  2. A read repairs its own replica first, and then asks the others for their versions. It sends the value
//     only if that still shows no quorum.
//  3. While its node is receiving a slow transfer or applies rule 1, a read that lacks a recent value waits
//     for it instead of fetching it.

// repairWithoutTransfer applies rule 2 to an entry. It returns the replicas that are then known to hold it,
// and how many of them it has repaired.
func (c *Coordinator) repairWithoutTransfer(
	ctx context.Context, s *topology.State, plan *topology.ReplicaPlan, e *kv.Entry, trace []byte, holders quorum.Mask,
) (_ quorum.Mask, repaired int) {
	if plan.Self >= 0 && !holders.Has(plan.Self) {
		op := opkind.NewRepair(*e)
		op.Tag = trace
		call := &peer.Call{Lane: peer.ReplicaWrites, Ring: s.Version(), Ops: []kv.Op{op}, Results: make([]kv.Result, 1)}
		err := c.Transport.Call(ctx, plan.Members[plan.Self], call)
		if err == nil && stateAfter(&op, &call.Results[0]) == stored {
			holders = holders.With(plan.Self)
			repaired = 1
		}
	}
	if !plan.Write.Reached(holders) {
		holders = c.findHolders(ctx, s, plan, e, holders)
	}
	return holders, repaired
}

const (
	// arrivalGap is how long after its last progress a transfer counts as arriving.
	arrivalGap = 500 * time.Millisecond
	// arrivalPatience leaves a read the time to fetch a value after all.
	arrivalPatience = skew.Timeout / 2
	// arrivalPoll is how often a waiting read checks its own replica.
	arrivalPoll = 10 * time.Millisecond
)

// awaitArrival applies rule 3 to an entry without its value. It returns the whole entry, or false if
// this node's replica does not get that version.
func (c *Coordinator) awaitArrival(ctx context.Context, s *topology.State, plan *topology.ReplicaPlan, e *kv.Entry) (kv.Entry, bool) {
	isRecent := c.ageOf(e) < skew.Timeout
	if plan.Self < 0 || !isRecent {
		return kv.Entry{}, false
	}
	self := plan.Members[plan.Self]
	if c.Transport.Rank(self, ranking.ForOwnCopy) > ranking.Healthy {
		return kv.Entry{}, false
	}
	deadline := time.Now().Add(arrivalPatience)
	for {
		// This comes before the read, so that a value that arrives in between is not missed.
		mayStillArrive := c.Transport.expectsValue() && time.Now().Before(deadline)
		var own [1]kv.Result
		c.Replica.Recall(ctx, []kv.Op{opkind.NewRead(e.Key, false)}, own[:])
		if own[0].Entry.Version.Compare(e.Version) >= 0 {
			r := c.Transport.Ask(timelimit.WithPatience(ctx, readPatience), s, self, opkind.NewRead(e.Key, true))
			return r.Entry, r.Err == nil && r.Entry.Version == e.Version
		}
		if !mayStillArrive || !sleep.For(ctx, arrivalPoll) {
			return kv.Entry{}, false
		}
	}
}

// expectsValue reports whether this node's replica is about to store some large value.
func (t *Transport) expectsValue() bool {
	last := t.receiving.Load()
	isReceiving := last != nil && time.Since(*last) < arrivalGap
	return isReceiving || t.delayedWrites.Load() > 0
}
