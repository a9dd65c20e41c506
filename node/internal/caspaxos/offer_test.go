package caspaxos

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/kv"
)

const ownPurgeTime = 7

func (a *acceptor) MayOffer([]kv.Op) bool { return a.mayOffer }

func (a *acceptor) PromiseOwn(_ context.Context, ops []kv.Op) (promises []OwnPromise) {
	a.rounds = append(a.rounds, "own")
	for _, op := range ops {
		promises = append(promises, OwnPromise{Held: a.answer(&op), PurgedBelow: ownPurgeTime})
	}
	return promises
}

func (a *acceptor) WithdrawOwn([]byte, kv.Version) { a.rounds = append(a.rounds, "withdraw-own") }

func TestOfferNamesItsBaseAndCanBeFollowed(t *testing.T) {
	t.Parallel()
	a, run := setUp(t)
	a.mayOffer = true
	base := entryAt(50, "a")
	a.held["k"] = base
	run("own accept", appending("k", "b"))
	run("accept", appending("k", "c"))
	if want := []opkind.Offer{{Base: base.Version, PurgedBelow: ownPurgeTime}}; !slices.Equal(a.offers, want) {
		t.Errorf("offered %+v, want %+v", a.offers, want)
	}
	if got := string(a.held["k"].Value); got != "abc" {
		t.Errorf("the key holds %q, want abc", got)
	}
}

func TestRefusedOfferIsRetriedWithBothRounds(t *testing.T) {
	t.Parallel()
	a, run := setUp(t)
	a.mayOffer = true
	a.refuse = kv.ErrConflict
	run("own accept prepare accept", appending("k", "a"))
	if len(a.offers) != 1 {
		t.Errorf("made %d offers, want 1", len(a.offers))
	}
}

func TestOfferNeedsTheLocalCopyToBeCurrent(t *testing.T) {
	t.Parallel()
	a, run := setUp(t)
	a.mayOffer = true
	a.stale = new(entryAt(40, "old"))
	a.held["k"] = entryAt(50, "new")
	run("own withdraw-own prepare accept", appending("k", "+"))
	if got := string(a.held["k"].Value); got != "new+" || len(a.offers) > 0 {
		t.Errorf("the key holds %q after %d offers, want new+ after none", got, len(a.offers))
	}
}

func TestSomeWritesAreNeverOffered(t *testing.T) {
	t.Parallel()
	a, run := setUp(t)
	a.mayOffer = true
	toAll := appending("all", "a")
	toAll.Need = 3
	run("prepare accept", toAll)
	run("prepare accept", appending("j", "a"), kv.Op{Verb: kv.Barrier, Entry: kv.Entry{Key: []byte("k")}})
	run("own withdraw-own prepare accept", appending("large", strings.Repeat("v", timelimit.LargeTransfer)))
	if len(a.offers) > 0 {
		t.Errorf("offered %+v", a.offers)
	}
}
