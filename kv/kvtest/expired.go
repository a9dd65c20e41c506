package kvtest

import (
	"math"
	"testing"

	"github.com/thunderdb/thunderdb/kv"
)

// testExpired checks that an entry's expiry time, whether past or far in the future, does not affect
// how it is stored.
//
// It also checks that a value wins over an expiry tombstone of the same version, because a wrong clock may
// have created that tombstone. This must hold whichever arrives first, so that stores converge.
func (s *suite) testExpired(t *testing.T) {
	store := s.opened(t)
	for i, expires := range []int64{1, 999, start - 1, start, 1<<53 + 1, 1<<62 + 1, math.MaxInt64} {
		k := key(i)
		e := write(k, 5)
		e.Expires = expires
		deleted := tombstone(&e)
		newer := write(k, 6)
		newer.Expires = expires
		deletedNewer := tombstone(&newer)
		var was kv.Version
		for _, step := range []struct{ offered, held kv.Entry }{
			{e, e},
			{write(k, 4), e},
			{deletion(k, 4), e},
			{deleted, e},
			{deletedNewer, deletedNewer},
			{e, deletedNewer},
			{write(k, 5), deletedNewer},
			{newer, newer},
			{deleted, newer},
			{deletedNewer, newer},
			{write(k, 7), write(k, 7)},
			{deletedNewer, write(k, 7)},
		} {
			want := kv.Applied{Held: step.held.Version, Was: was}
			if done := apply(t, store, step.offered); done[0] != want {
				t.Fatalf("%v after %s, want %v", done[0], describe(&step.offered), want)
			}
			was = want.Held
			expect(t, store, &step.held)
			s.expectListed(t, store, &step.held)
		}
	}
}

// expectListed fails the test if the store is a Scanner and a scan does not visit want.
func (s *suite) expectListed(t *testing.T, store kv.Store, want *kv.Entry) {
	t.Helper()
	scanner, ok := store.(kv.Scanner)
	if !ok {
		return
	}
	found := s.scan(t, scanner, kv.Partition(want.Key, s.Partitions), want.Key, 1)
	if len(found) != 1 || !same(&found[0], want) {
		t.Fatalf("Scan from %s visited %d, want %s", shorten(want.Key), len(found), describe(want))
	}
}
