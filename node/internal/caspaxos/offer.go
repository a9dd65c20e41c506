package caspaxos

import (
	"context"
	"slices"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/kv"
)

// Among two or three replicas, the proposer's own and any other form a majority. The proposer can then do without a prepare round:
//
//  1. Its own replica promises the ballot, and confirms the local copy as the base.
//  2. The others get the proposal as an offer. Each stores it only if its promise would not have changed the base.
//  3. Its own replica stores it after another has. Otherwise a stale base could get the highest version.
//
// Every stored offer thus has a complete prepare round. If no replica stores it, the proposer retries with both rounds.

// Offerer is the part of [Replicas] that concerns offers. [Replicas.Accept] sends them, and follows step 3. It also
// withdraws the promise of an offer that no replica will store.
type Offerer interface {
	// MayOffer reports whether the keys of ops allow offers, and whether these are likely to be quicker than two rounds.
	MayOffer(ops []kv.Op) bool
	// PromiseOwn sends kv.Promise operations to the proposer's own replica.
	PromiseOwn(ctx context.Context, ops []kv.Op) []OwnPromise
	// WithdrawOwn releases such a promise, under which nothing was offered.
	WithdrawOwn(key []byte, ballot kv.Version)
}

// OwnPromise is the answer of the proposer's own replica.
type OwnPromise struct {
	// Held is its entry, without the value. An expired one is a tombstone.
	Held kv.Entry
	// PurgedBelow is as in [opkind.Offer].
	PurgedBelow uint64
	Err         error
}

// Try is like [Proposer.Run], but takes a single round: it neither reads nor prepares, and does not retry. Any failure may
// have been applied.
func (p *Proposer) Try(ctx context.Context, replicas Replicas, ops []kv.Op, results []kv.Result, local func(key []byte) kv.Entry) {
	b := p.newBatch(replicas, ops, results, local)
	b.offer(ctx)
	for _, r := range b.registers {
		if r.step != toAccept {
			r.fail(kv.Result{Err: kv.ErrConflict})
		}
	}
	b.record(ctx, b.accept(ctx))
}

// offer runs step 1 for the registers that wait for a prepare round, and evaluates them. It does nothing if one of them
// needs that round anyway.
func (b *Batch) offer(ctx context.Context) {
	registers := b.at(toPrepare)
	if len(registers) == 0 || b.need != 0 || slices.ContainsFunc(registers, (*register).needsPrepare) {
		return
	}
	ops := make([]kv.Op, len(registers))
	for i, r := range registers {
		ops[i] = kv.Op{Verb: kv.Promise, Entry: kv.Entry{Key: r.key}}
		opkind.OmitValue(&ops[i])
	}
	if !b.replicas.MayOffer(ops) {
		return
	}
	for i, r := range registers {
		if b.newBallot(ctx, r) != nil { // The prepare round reports the error.
			return
		}
		ops[i].Version = r.ballot
	}
	for i, promise := range b.replicas.PromiseOwn(ctx, ops) {
		r := registers[i]
		if r.evaluateOffer(&b.cfg, &promise) {
			r.step = toAccept
		} else {
			b.replicas.WithdrawOwn(r.key, r.ballot)
		}
	}
}

// needsPrepare reports whether a register must not be offered. A barrier has to find out what a majority holds. A large
// value would be slow to store on one replica after another.
func (r *register) needsPrepare() bool { return r.hasBarrier() || !r.large.Version.IsZero() }

// evaluateOffer evaluates the operations under the promise of the proposer's own replica, and reports whether to offer the result.
func (r *register) evaluateOffer(cfg *Config, promise *OwnPromise) bool {
	held := &promise.Held
	lacksValue := r.base.Deleted && !held.Deleted
	if promise.Err != nil || held.Version != r.base.Version || lacksValue {
		return false
	}
	if held.Deleted {
		r.base = *held
	}
	if !r.evaluate(cfg) || len(r.next.Value) >= timelimit.LargeTransfer {
		return false
	}
	r.isOffer = true
	r.purgedBelow = promise.PurgedBelow
	return true
}
