package coordinator

import (
	"context"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/base/transfer"
	"github.com/thunderdb/thunderdb/internal/vocab/opkind"
	"github.com/thunderdb/thunderdb/internal/vocab/skew"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/quorum"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

// This file keeps reads from sending a large value to replicas that are receiving it anyway:
//
//  1. The coordinator of a write stores the value only once another replica has. Until then, reads agree
//     on the old entry, and repair nothing.
//  2. A read repairs its own replica first, and then asks the others for their versions. It sends the value
//     only if that still shows no quorum.
//  3. While its node is receiving a slow transfer or applies rule 1, a read that lacks a recent value waits
//     for it instead of fetching it.

// holdBack is the state of a round that delays this node's own call by rule 1. The round's mu guards it.
type holdBack struct {
	op       int           // the index of the large entry
	released chan struct{} // capacity 1
	// hints wait for the own call, because hinted handoff sends what this node's store holds.
	hints []delayedHint
}

type delayedHint struct {
	member *ring.Member
	entry  *kv.Entry
}

// newHoldBack returns nil unless a round has an entry to which rule 1 applies.
func newHoldBack(ops []kv.Op, to []topology.ReplicaPlan) *holdBack {
	for i := range ops {
		if len(ops[i].Value) < transfer.VeryLarge || opkind.IsRepair(&ops[i]) || to[i].Self < 0 {
			continue
		}
		if !to[i].Write.Reached(quorum.Mask(0).With(to[i].Self)) {
			return &holdBack{op: i, released: make(chan struct{}, 1)}
		}
	}
	return nil
}

// isOver reports whether the votes so far leave no reason to delay the own call.
func (h *holdBack) isOver(r *round) bool {
	v := &r.votes[h.op]
	othersFailed := v.no.Count() >= len(r.to[h.op].Members)-1
	return v.yes != 0 || v.over || v.newer || v.barred || othersFailed
}

// hereAfterAnother is here under rule 1.
func (r *round) hereAfterAnother(ctx context.Context, own *MemberCall, deadline time.Time) {
	r.node.Transport.heldBack.Add(1)
	defer r.node.Transport.heldBack.Add(-1)
	select {
	case <-r.held.released:
	case <-ctx.Done(): // the others may still store it, and a coordinator must hold what it has sent
		ctx = context.WithoutCancel(ctx)
		deadline = time.Now().Add(r.node.Self.Timeout)
	}
	r.here(ctx, own, deadline)
	r.mu.Lock()
	defer r.mu.Unlock()
	hints := r.held.hints
	r.held = nil
	for _, h := range hints {
		r.hint(h.member, h.entry)
	}
}

// hint records that a replica has missed an entry. mu is held.
func (r *round) hint(m *ring.Member, e *kv.Entry) {
	if r.held != nil {
		r.held.hints = append(r.held.hints, delayedHint{m, e})
		return
	}
	r.node.Upkeep.Hint(m, r.s.Ring.Partition(e.Key), e)
}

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
	return t.heldBack.Load() > 0 || last != nil && time.Since(*last) < arrivalGap
}
