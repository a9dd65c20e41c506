package coordinator

import (
	"context"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/vocab/opkind"
	"github.com/thunderdb/thunderdb/internal/vocab/skew"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/quorum"
	"github.com/thunderdb/thunderdb/node/topology"
)

// This file keeps reads from sending a large value to replicas that are receiving it anyway:
//
//  1. The coordinator of a write stores the value only once another replica has. Until then, reads agree
//     on the old entry, and repair nothing.
//  2. A read repairs its own replica first, and then asks the others for their versions. It sends the value
//     only if that still shows no quorum.
//  3. While its node is receiving a slow transfer or applies rule 1, a read that lacks a recent value waits
//     for it instead of fetching it.

// repairWithoutTransfer applies rule 2 to an entry. It returns the replicas that are then known to hold it,
// and how many of them it has repaired.
func (n *Coordinator) repairWithoutTransfer(
	ctx context.Context, s *topology.State, to *topology.ReplicaPlan, e *kv.Entry, trace []byte, holders quorum.Mask,
) (_ quorum.Mask, repaired int) {
	if to.Self >= 0 && !holders.Has(to.Self) {
		repair := opkind.NewRepair(*e)
		repair.Tag = trace
		call := &peer.Call{Lane: peer.ReplicaWrites, Ring: s.Version(), Ops: []kv.Op{repair}, Results: make([]kv.Result, 1)}
		err := n.Transport.Call(ctx, to.Members[to.Self], call)
		if err == nil && call.Results[0].Err == nil && call.Results[0].Entry.Version == e.Version {
			holders = holders.With(to.Self)
			repaired = 1
		}
	}
	if !to.Write.Reached(holders) {
		holders = n.holders(ctx, s, to, e, holders)
	}
	return holders, repaired
}

const (
	// arrivalGap is how long after its last progress a transfer counts as arriving.
	arrivalGap = 500 * time.Millisecond
	// arrivalPatience leaves a read the time to fetch a value after all.
	arrivalPatience = skew.Timeout / 2
	arrivalPoll     = 10 * time.Millisecond
)

// awaitArrival applies rule 3 to an entry without its value. It returns the whole entry, or false if
// this node's replica does not get that version.
func (n *Coordinator) awaitArrival(ctx context.Context, s *topology.State, to *topology.ReplicaPlan, e *kv.Entry) (kv.Entry, bool) {
	isRecent := time.UnixMilli(n.Clock.Now()).Sub(e.Version.Wall()) < skew.Timeout
	if to.Self < 0 || !isRecent || n.Stall.Silent() > hedgeAfter {
		return kv.Entry{}, false
	}
	for end := time.Now().Add(arrivalPatience); ; {
		expected := n.Transport.expectsValue() && time.Now().Before(end)
		var own [1]kv.Result
		n.Replica.Recall(ctx, []kv.Op{opkind.NewRead(e.Key, false)}, own[:])
		if own[0].Entry.Version.Compare(e.Version) >= 0 {
			r := n.Transport.Ask(ctx, s, to.Members[to.Self], opkind.NewRead(e.Key, true))
			return r.Entry, r.Err == nil && r.Entry.Version == e.Version
		}
		if !expected || !sleep.For(ctx, arrivalPoll) {
			return kv.Entry{}, false
		}
	}
}

// expectsValue reports whether this node's replica is about to store some large value.
func (t *Transport) expectsValue() bool {
	last := t.receiving.Load()
	return t.delayedWrites.Load() > 0 || last != nil && time.Since(*last) < arrivalGap
}
