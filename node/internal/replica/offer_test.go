package replica

import (
	"errors"
	"testing"

	"github.com/thunderdb/thunderdb/internal/evict"
	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
)

func offerVersion(at uint64) kv.Version { return kv.Version{Time: at, Node: 1 << 40} }

func TestKeepsBase(t *testing.T) {
	t.Parallel()
	five := opkind.Offer{Base: offerVersion(5)}
	deadFive := opkind.Offer{Base: offerVersion(5), BaseIsDead: true}
	nothing := opkind.Offer{PurgedBelow: 6}
	for name, c := range map[string]struct {
		offer opkind.Offer
		held  kv.Entry
		mark  uint64
		want  bool
	}{
		"the same entry":              {five, kv.Entry{Version: offerVersion(5)}, 0, true},
		"an older entry":              {five, kv.Entry{Version: offerVersion(4)}, 0, true},
		"a newer entry":               {five, kv.Entry{Version: offerVersion(6)}, 0, false},
		"a later flush":               {five, kv.Entry{Version: kv.Version{Time: 6}, Deleted: true}, 0, false},
		"an eviction floor":           {five, kv.Entry{Version: evict.Floor(4, 0)}, 0, false},
		"missing below the base":      {five, kv.Entry{}, 5, true},
		"missing above the base":      {five, kv.Entry{}, 6, false},
		"missing under a known mark":  {nothing, kv.Entry{}, 6, true},
		"missing under a newer mark":  {nothing, kv.Entry{}, 7, false},
		"the same tombstone":          {deadFive, kv.Entry{Version: offerVersion(5), Deleted: true}, 0, true},
		"the value of that tombstone": {deadFive, kv.Entry{Version: offerVersion(5)}, 0, false},
	} {
		if got := keepsBase(c.offer, &c.held, c.mark, 0); got != c.want {
			t.Errorf("%s: got %t, want %t", name, got, c.want)
		}
	}
}

func applyAt(at uint64) kv.Op {
	return kv.Op{Verb: kv.Apply, Entry: kv.Entry{Key: []byte(testKey), Version: offerVersion(at)}}
}

func offerAt(at, base uint64) kv.Op {
	op := applyAt(at)
	opkind.MakeOffer(&op, opkind.Offer{Base: offerVersion(base)})
	return op
}

// applyAll sends operations in one call, and returns the error of the last.
func (f *fixture) applyAll(ops ...kv.Op) error {
	call := &peer.Call{Lane: peer.ReplicaWrites, Ring: newRing, Read: oldRing, Ops: ops, Results: make([]kv.Result, len(ops))}
	f.Serve(f.t.Context(), call)
	return call.Results[len(ops)-1].Err
}

func TestOfferIsStoredOnlyOnTopOfItsBase(t *testing.T) {
	t.Parallel()
	withReplica(t, func(t *testing.T, f *fixture) {
		for _, c := range []struct {
			name string
			ops  []kv.Op
			want error
			held uint64
		}{
			{"after its base in one call", []kv.Op{applyAt(5), offerAt(9, 5)}, nil, 9},
			{"again", []kv.Op{offerAt(9, 5)}, nil, 9},
			{"on a replaced base", []kv.Op{offerAt(12, 5)}, kv.ErrConflict, 9},
			{"after a newer write in one call", []kv.Op{applyAt(13), offerAt(14, 9)}, kv.ErrConflict, 13},
			{"after another offer in one call", []kv.Op{offerAt(15, 13), offerAt(16, 13)}, kv.ErrConflict, 15},
		} {
			err := f.applyAll(c.ops...)
			if held := f.read(newRing).Entry.Version.Time; !errors.Is(err, c.want) || held != c.held {
				t.Errorf("%s: got %v and version %d, want %v and %d", c.name, err, held, c.want, c.held)
			}
		}
		if !f.Promises.empty() {
			t.Error("an offer has left a promise")
		}

		must(t, f.write(newRing, kv.Promise, offerVersion(20)).Err)
		if err := f.applyAll(offerAt(18, 15)); !errors.Is(err, kv.ErrConflict) {
			t.Errorf("below a promise: got %v, want %v", err, kv.ErrConflict)
		}
	})
}

func TestOfferedClaimDoesNotCountWhileAWriteHasReadItsKey(t *testing.T) {
	t.Parallel()
	withReplica(t, func(t *testing.T, f *fixture) {
		offerClaim := func(at, base uint64) error {
			op := offerAt(at, base)
			op.ContentType = new(claim.Claim).Stored().ContentType
			return f.applyAll(op)
		}
		stripe := f.Readers.Add([]byte(testKey))
		if err := offerClaim(9, 5); !errors.Is(err, errWriteInFlight) {
			t.Errorf("got %v, want %v", err, errWriteInFlight)
		}
		f.Readers.Remove(stripe)
		must(t, offerClaim(12, 9))
	})
}
