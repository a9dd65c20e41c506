package replica

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/thunderdb/thunderdb/internal/evict"
	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/admission"
	"github.com/thunderdb/thunderdb/node/internal/attempt"
	"github.com/thunderdb/thunderdb/node/peer"
)

// An offer is a prepare and an accept in one message. The proposer's own replica has promised the entry's version, and has
// reported the base from which the entry was computed. With this replica, that makes a majority of up to three. So if this
// replica's answer to a prepare would not have changed the base, it stores the entry at once.
//
// It reads and stores under one exclusive latch, so the stored entry takes the place of a promise.
// promise_offer_model_test.go checks these rules.

// errWriteInFlight answers the offer of a claim that was stored; see [Readers].
var errWriteInFlight = fmt.Errorf("%w: a write in progress has read the key before its claim", peer.ErrUnavailable)

func anyOffer(ops []kv.Op) bool {
	for i := range ops {
		if opkind.IsOffer(&ops[i]) {
			return true
		}
	}
	return false
}

// applyWithOffers is [Replica.Apply] for entries of which some are offers. All share one write to the store.
func (r *Replica) applyWithOffers(ctx context.Context, ring uint64, ops []kv.Op, results []kv.Result) {
	r.flushes.pause.observe(ops)
	r.AwaitFlush()
	if err := r.noteFarBallots(ctx, ops); err != nil {
		kv.FailAll(results, err)
		return
	}
	hashes := keyHashes(ops)
	r.latch.exclusive(hashes, func() {
		if err := r.checkWriter(ctx, ring, ops); err != nil {
			kv.FailAll(results, err)
			return
		}
		passed := r.checkOffers(ctx, ops, hashes, results)
		applySome(ops, results, passed, func(ops []kv.Op, results []kv.Result) {
			r.applyLatched(ctx, ops, results, 0)
			r.applyEssential(ctx, ops, results)
		})
		for _, i := range passed {
			if opkind.IsOffer(&ops[i]) {
				r.completeOffer(&ops[i], &results[i])
			}
		}
	})
}

func keyHashes(ops []kv.Op) []uint64 {
	hashes := make([]uint64, len(ops))
	for i := range ops {
		hashes[i] = attempt.KeyHash(ops[i].Key)
	}
	return hashes
}

// checkOffers fails the offers that this replica must refuse, and returns the indexes of all other operations.
func (r *Replica) checkOffers(ctx context.Context, ops []kv.Op, hashes []uint64, results []kv.Result) (passed []int) {
	reads := make([]kv.Op, 0, len(ops))
	for i := range ops {
		if opkind.IsOffer(&ops[i]) {
			reads = append(reads, opkind.NewRead(ops[i].Key, false))
		}
	}
	answers := make([]kv.Result, len(reads))
	r.readMarked(ctx, reads, answers, 0)

	passed = make([]int, 0, len(ops))
	newest := make(map[uint64]*kv.Entry, len(ops)) // The store gets these entries of the same call first.
	for i := range ops {
		op := &ops[i]
		earlier := newest[hashes[i]]
		if opkind.IsOffer(op) {
			err := r.checkOffer(op, &answers[0], earlier)
			answers = answers[1:]
			if err != nil {
				results[i] = kv.Result{Err: err}
				continue
			}
		}
		passed = append(passed, i)
		if earlier == nil || op.Supersedes(earlier) {
			newest[hashes[i]] = &op.Entry
		}
	}
	return passed
}

// checkOffer returns an error if an offer must not reach the store. answer is the result of reading its key. earlier,
// which may be nil, is the newest entry of that key that precedes it in the call.
func (r *Replica) checkOffer(op *kv.Op, answer *kv.Result, earlier *kv.Entry) error {
	if answer.Err != nil && !errors.Is(answer.Err, kv.ErrNotFound) {
		return peer.NotSent(fmt.Errorf("%s: %w: %w", r.name, peer.ErrUnavailable, answer.Err))
	}
	if answer.Entry.Version == op.Version { // A repair was quicker.
		return nil
	}
	offer := opkind.OfferOf(op)
	now := r.clock.Passed()
	held := AnswerOf(0, answer, false)
	isOutranked := earlier != nil && !keepsBase(offer, earlier, 0, now)
	if isOutranked || !keepsBase(offer, &held.Entry, held.Mark, now) {
		return admission.PromisedError(r.name, op.Key)
	}
	return nil
}

// keepsBase reports whether a prepare round would have found the base of an offer, had a replica answered with an
// entry and a mark. passed is as in [Obsolete].
func keepsBase(offer opkind.Offer, held *kv.Entry, mark uint64, passed int64) bool {
	switch {
	case held.Version.Compare(offer.Base) > 0, evict.IsFloor(held.Version):
		return false
	case Missing(held) && offer.Base.Written():
		return mark <= offer.Base.Time // Otherwise the base may be obsolete.
	case Missing(held):
		return mark <= offer.PurgedBelow // Otherwise a write may have come and gone unnoticed.
	}
	outranksTombstone := held.Version == offer.Base && offer.BaseIsDead && held.Live(passed)
	return !outranksTombstone
}

// completeOffer runs after an offer was passed to the store. Its key's latch is still held.
func (r *Replica) completeOffer(op *kv.Op, result *kv.Result) {
	if result.Err == nil {
		if claim.Is(&op.Entry) && r.Readers.has(op.Key) {
			*result = kv.Result{Err: errWriteInFlight}
		}
		return
	}
	// A store on another server may yet perform a write that has timed out. No older entry may get in before it.
	isRefused := errors.Is(result.Err, kv.ErrConflict) || errors.Is(result.Err, kv.ErrFull) || errors.Is(result.Err, kv.ErrTooLarge)
	if !isRefused && !r.Promises.refuse(op.Key, op.Version) {
		r.Promises.give(op.Key, op.Version, terms{})
	}
}

// SkipsSyncs reports whether this replica stores an entry without waiting for its disk, if asked to; see
// ability.WithoutSync.
func (r *Replica) SkipsSyncs() bool { return r.skipsSyncs }

// WriteTime returns how long this replica usually takes to store an entry.
func (r *Replica) WriteTime() time.Duration {
	if r.skipsSyncs && !r.durable { // It never waits for its disk.
		return 0
	}
	return r.stall.TypicalLatency()
}
