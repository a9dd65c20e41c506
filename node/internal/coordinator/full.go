package coordinator

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/quorum"
	"github.com/thunderdb/thunderdb/node/topology"
)

// This file handles keys whose quorum depends on stores that are full:
//
//  1. A write goes to the replicas that are probably full first, and to the others only if one of those
//     does not refuse it. Otherwise no replica has it, so it has certainly failed. The stores decide, so a
//     wrong forecast costs only a round trip, and deletes work wherever a store has space for them.
//  2. If a write has still reached only a minority, and cannot be repaired, a read uses a quorum without it.

// runNewWrites is run for entries that no replica can hold yet, because they have never been sent.
func (r *round) runNewWrites(ctx context.Context) {
	if r.node.Space.AnyLow() {
		r.withhold()
	}
	r.run(ctx)
}

// withhold marks the replicas that get an entry only in the second stage.
func (r *round) withhold() {
	size := BytesOf(r.ops)
	for i := range r.ops {
		var full, down, others quorum.Mask
		for bit, m := range r.to[i].Members {
			switch {
			case !r.node.Self.Up(m):
				down = down.With(bit)
			case r.node.Space.MayRefuse(m.Storage, size):
				full = full.With(bit)
			default:
				others = others.With(bit)
			}
		}
		if quorums := r.to[i].Write; others != 0 && quorums.Lost(full|down) && !quorums.Lost(down) {
			r.votes[i].withheld = others
			r.answered = make(chan struct{}, 1)
		}
	}
}

// sendWithheld runs the second stage, as the answers of the first arrive.
func (r *round) sendWithheld(ctx context.Context, deadline time.Time) {
	for {
		calls, waiting := r.release()
		r.send(ctx, calls, deadline)
		if !waiting {
			return
		}
		select {
		case <-r.answered:
		case <-ctx.Done():
			return
		}
	}
}

// release returns the calls for the withheld entries that may now succeed, and fails those that every
// replica of the first stage has refused. It reports whether any entry remains withheld.
func (r *round) release() (calls []*MemberCall, waiting bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for i := range r.votes {
		v, members := &r.votes[i], r.to[i].Members
		if v.withheld == 0 {
			continue
		}
		unstored := v.yes == 0 && !slices.ContainsFunc(v.faults, otherThanFull)
		if unstored && (v.no|v.withheld).Count() < len(members) {
			waiting = true
			continue
		}
		if unstored && v.full != 0 {
			v.no |= v.withheld
			v.full |= v.withheld
			r.settle(i)
		} else {
			r.addCalls(&calls, i, v.withheld)
		}
		v.withheld = 0
	}
	return calls, waiting
}

// otherThanFull reports whether a replica has failed neither for lack of space nor before it got the call.
func otherThanFull(err error) bool {
	return !errors.Is(err, kv.ErrFull) && !errors.Is(err, peer.ErrNotSent)
}

// errUnrepairable marks the failure of a read repair that full stores have refused.
var errUnrepairable = errors.New("read repair refused by full stores")

// repairLacksSpace reports whether a read repair has failed because of full stores. They may have refused
// it, or be unable to take the write that would end a promise in its way.
func (n *Coordinator) repairLacksSpace(to *topology.ReplicaPlan, err error) bool {
	if !errors.Is(err, errPromised) {
		return errors.Is(err, errUnrepairable)
	}
	var full quorum.Mask
	for bit, m := range to.Members {
		if n.Space.MayRefuse(m.Storage, 0) {
			full = full.With(bit)
		}
	}
	return to.Write.Lost(full)
}

// findWithout reads a key from a quorum that excludes the holders of an entry that cannot be repaired.
// Any quorum gives a linearizable result: no read has returned that entry, or a quorum would hold it.
func (n *Coordinator) findWithout(
	ctx context.Context, s *topology.State, to topology.ReplicaPlan, op *kv.Op, dst []byte, holders quorum.Mask,
) (kv.Entry, kv.Receipt, error) {
	to.Read.Of &^= holders
	return n.findAmong(ctx, s, &to, op, dst)
}
