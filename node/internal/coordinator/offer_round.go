package coordinator

import (
	"context"
	"time"

	"github.com/thunderdb/thunderdb/internal/store/ability"
	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/node/internal/replica"
	"github.com/thunderdb/thunderdb/node/quorum"
)

// This file runs a round in the order offersFirst.

// withholdOffers marks the offers that this node's replica gets only in the second stage, and reports whether there are any.
func (r *round) withholdOffers() (found bool) {
	for i := range r.ops {
		if opkind.IsOffer(&r.ops[i]) {
			r.tallies[i].states[r.plans[i].Self] = withheld
			found = true
		}
	}
	return found
}

// sendOffersFirst calls the other nodes, and passes to this node's replica each offer that one of them has stored.
func (r *round) sendOffersFirst(ctx context.Context, deadline time.Time) {
	sent := time.Now()
	r.send(ctx, r.firstCalls(), deadline)
	r.awaitOffers(ctx, (*tally).awaitsFirstVote, nil)
	if r.c.needsBothVotes() {
		patience := time.NewTimer(time.Since(sent))
		r.awaitOffers(ctx, (*tally).awaitsAnyVote, patience.C)
		patience.Stop()
		r.noteLateVoters()
	}
	calls, areDurable := r.releaseOffers()
	if areDurable {
		ctx = ability.WithoutSync(ctx)
	}
	if own := r.sendToPeers(calls, deadline); own != nil {
		r.storeOwnOffers(ctx, own, deadline)
	}
	r.endOwnDelay()
	if r.isDirect {
		r.awaitOwners(ctx, replica.Patience+time.Since(sent))
	}
}

// slowEntry is the time from which a store that does not sync counts as slow to take one entry.
const slowEntry = 2 * time.Millisecond

// storeOwnOffers runs the second stage. This node is a late voter if that takes longer than the round trip that offers save.
func (r *round) storeOwnOffers(ctx context.Context, own *MemberCall, deadline time.Time) {
	c := r.c
	allowed := c.Self.Distances.Usual() + time.Duration(len(own.indexes))*slowEntry
	began := time.Now()
	r.runOwn(ctx, own, deadline)
	c.lateVoters.note(c.Self.ID, time.Since(began) > allowed, time.Now())
}

// awaitsAnyVote reports whether an offer is undecided, and another replica has yet to answer.
func (t *tally) awaitsAnyVote() bool { return !t.decided && t.in(pending) != 0 }

// awaitsFirstVote is like awaitsAnyVote, but false once a replica has stored the offer.
func (t *tally) awaitsFirstVote() bool { return t.awaitsAnyVote() && t.in(stored) == 0 }

// awaitOffers returns when no offer is waiting, or when ctx or timeout, which may be nil, says so.
func (r *round) awaitOffers(ctx context.Context, isWaiting func(*tally) bool, timeout <-chan time.Time) {
	for r.anyWithheld(isWaiting) {
		if !r.awaitProgress(ctx, timeout) {
			return
		}
	}
}

// anyWithheld reports whether a condition holds for an operation that is still withheld from some replica.
func (r *round) anyWithheld(holds func(*tally) bool) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	for i := range r.tallies {
		if t := &r.tallies[i]; t.in(withheld) != 0 && holds(t) {
			return true
		}
	}
	return false
}

// noteLateVoters records which members have answered an offer that another has stored, and which have not.
func (r *round) noteLateVoters() {
	now := time.Now()
	noted := map[uint64]bool{}
	r.mu.Lock()
	defer r.mu.Unlock()
	for i := range r.tallies {
		t := &r.tallies[i]
		if t.in(withheld) == 0 || t.in(stored) == 0 || t.contested() {
			continue
		}
		for at, m := range t.plan.Members {
			if at != t.plan.Self && !noted[m.Storage] {
				noted[m.Storage] = true
				r.c.lateVoters.note(m.Storage, t.states[at] != stored, now)
			}
		}
	}
}

// releaseOffers returns the call of this node's replica, unless it gets no offer. areDurable says that a majority
// without it has synced all the offers in that call.
func (r *round) releaseOffers() (calls []*MemberCall, areDurable bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	areDurable = true
	for i := range r.tallies {
		t := &r.tallies[i]
		own := t.in(withheld)
		if own == 0 {
			continue
		}
		if t.in(stored) == 0 {
			wasDecided := t.decided
			t.set(own, unsent)
			t.settle()
			if t.decided && !wasDecided {
				r.noteDecided()
			}
			continue
		}
		t.set(own, pending)
		if int(t.durable) < quorum.Majority(t.plan.N) {
			areDurable = false
		}
		accept := r.ops[i]
		accept.If = nil
		callOf(&calls, t.plan.Members[t.plan.Self]).add(i, t.plan.Self, &accept)
	}
	return calls, areDurable
}

// endFailedOffer cleans up after an offer that has not succeeded.
func (r *round) endFailedOffer(votes *tally) {
	op := votes.op
	if showsOutage(votes) {
		r.c.outages.add(r.s.Ring.Partition(op.Key))
	}
	isStoredNowhere := votes.allIn(anyRetriable | 1<<full | 1<<tooLarge)
	if isStoredNowhere {
		r.c.Replica.Promises.Withdraw(op.Key, op.Version)
	}
}
