package coordinator

import (
	"context"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/quorum"
	"github.com/thunderdb/thunderdb/node/topology"
)

// sendOrder is the order in which a round calls its replicas.
type sendOrder uint8

const (
	// allAtOnce calls all replicas at the same time. It is the usual order.
	allAtOnce sendOrder = iota

	// fullStoresFirst is for a new write whose quorum depends on stores that are probably full. It goes to
	// those first, and is withheld from the other replicas until one of them does not reject it. If all do,
	// no replica has the write, so it has certainly failed. The stores decide, so a wrong forecast costs
	// only a round trip, and deletes work wherever a store has space for them.
	fullStoresFirst

	// ownReplicaLast is for a very large value. This node stores it only after another replica has, or
	// the others have failed. Until then, reads agree on the old entry and do not send the value again as
	// a repair; see large_value.go.
	ownReplicaLast

	// offersFirst is for a round with offers. This node stores an offer only after another replica has, which completes its
	// prepare round; see offer_round.go.
	offersFirst
)

// novelty says whether replicas may already hold the entries of a round.
type novelty uint8

const (
	// notNew is for entries that have been sent before, and for operations that store no entry.
	notNew novelty = iota
	// newWrites is for entries that have never been sent. Only these can be withheld.
	newWrites
)

// ownDelay is the state of a round in the order ownReplicaLast or offersFirst.
type ownDelay struct {
	op    int    // It is the index of the large entry, if there is one.
	over  bool   // This node's own call has run.
	hints []hint // These wait for that call, because hinted handoff sends what this node's store holds.
}

// chooseOrder sets the round's order, and prepares what that needs. No call has been sent yet.
func (r *round) chooseOrder(novelty novelty) {
	if r.withholdOffers() {
		r.order = offersFirst
		r.progress = make(chan struct{}, 1)
		r.delay = new(ownDelay)
		return
	}
	if novelty == newWrites && r.c.Space.AnyLow() && r.withhold() {
		r.order = fullStoresFirst
		r.progress = make(chan struct{}, 1)
		return
	}
	for i := range r.ops {
		if delaysOwnReplica(&r.ops[i], &r.plans[i]) {
			r.order = ownReplicaLast
			r.progress = make(chan struct{}, 1)
			r.delay = &ownDelay{op: i}
			return
		}
	}
}

// nextStageMayBeDue reports whether the sender must look at the answers so far. The caller holds mu.
func (r *round) nextStageMayBeDue() bool {
	switch r.order {
	case fullStoresFirst, offersFirst:
		return true
	case ownReplicaLast:
		return endsOwnDelay(&r.tallies[r.delay.op])
	}
	return false
}

// withhold marks the replicas that get an entry only in the second stage, and reports whether there are any.
func (r *round) withhold() (found bool) {
	size := BytesOf(r.ops)
	for i := range r.tallies {
		var down, mayBeFull, others quorum.Mask
		for at, m := range r.plans[i].Members {
			switch {
			case !r.c.Self.Up(m):
				down = down.With(at)
			case r.c.Space.MayRefuse(m.Storage, size):
				mayBeFull = mayBeFull.With(at)
			default:
				others = others.With(at)
			}
		}
		quorums := r.plans[i].Write
		dependsOnFullStores := quorums.Lost(mayBeFull|down) && !quorums.Lost(down)
		if dependsOnFullStores && others != 0 {
			r.tallies[i].set(others, withheld)
			found = true
		}
	}
	return found
}

// sendFullStoresFirst sends the first stage, and then each withheld entry as soon as its tally releases it.
func (r *round) sendFullStoresFirst(ctx context.Context, deadline time.Time) {
	r.send(ctx, r.firstCalls(), deadline)
	for {
		calls, anyWithheld := r.releaseWithheld()
		r.send(ctx, calls, deadline)
		if !anyWithheld {
			return
		}
		select {
		case <-r.progress:
		case <-ctx.Done():
			return
		}
	}
}

// releaseWithheld returns the calls for the entries that their tallies now release. It reports whether any
// entry remains withheld.
func (r *round) releaseWithheld() (calls []*MemberCall, anyWithheld bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for i := range r.tallies {
		t := &r.tallies[i]
		wasDecided := t.decided
		r.addCalls(&calls, i, t.release())
		if t.decided && !wasDecided {
			r.noteDecided()
		}
		if t.in(withheld) != 0 {
			anyWithheld = true
		}
	}
	return calls, anyWithheld
}

// delaysOwnReplica reports whether an operation calls for the order ownReplicaLast.
func delaysOwnReplica(op *kv.Op, plan *topology.ReplicaPlan) bool {
	if len(op.Value) < timelimit.VeryLargeTransfer || opkind.IsRepair(op) || plan.Self < 0 {
		return false
	}
	needsOthers := !plan.Write.Reached(quorum.Mask(0).With(plan.Self))
	return needsOthers
}

// endsOwnDelay reports whether the answers for a large entry leave no reason to delay this node's own call.
func endsOwnDelay(t *tally) bool {
	othersFailed := t.inAny(anyFailure).Count() >= len(t.plan.Members)-1
	return t.decided || t.in(stored) != 0 || t.contested() || othersFailed
}

// sendOwnReplicaLast calls the other nodes, waits until endsOwnDelay, and then runs this node's own call.
func (r *round) sendOwnReplicaLast(ctx context.Context, deadline time.Time) {
	own := r.sendToPeers(r.firstCalls(), deadline)
	r.c.Transport.delayedWrites.Add(1)
	defer r.c.Transport.delayedWrites.Add(-1)
	select {
	case <-r.progress:
	case <-ctx.Done(): // The others may still store the value, and a coordinator must hold what it has sent.
		ctx = context.WithoutCancel(ctx)
		deadline = time.Now().Add(r.c.Self.Timeout)
	}
	r.runOwn(ctx, own, deadline)
	r.endOwnDelay()
}

// endOwnDelay stores the hints that have waited for this node's own call.
func (r *round) endOwnDelay() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.delay.over = true
	for _, h := range r.delay.hints {
		r.hint(h)
	}
}
