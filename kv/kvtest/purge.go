package kvtest

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/thunderdb/thunderdb/kv"
)

// refOf returns the key and version of e as a kv.Ref.
func refOf(e *kv.Entry) kv.Ref { return kv.Ref{Key: e.Key, Version: e.Version} }

// purge calls Purge, and returns which refs were reported as purged. It fails the test on an error.
func purge(t tester, store kv.Store, refs ...kv.Ref) []bool {
	t.Helper()
	purged := make([]bool, len(refs))
	for i := range purged {
		purged[i] = i%2 == 0 // Purge must overwrite this garbage.
	}
	if err := store.(kv.Purger).Purge(context.Background(), refs, purged); err != nil {
		t.Fatalf("Purge of %d refs: %v", len(refs), err)
	}
	return purged
}

// testPurge purges entries of all kinds with matching and mismatching versions, one at a time and in one
// batch. Only exact matches may be removed, and they must leave no trace.
func (s *suite) testPurge(t *testing.T) {
	for _, together := range []bool{false, true} {
		store := s.opened(t)
		var refs []kv.Ref
		var want []bool
		var gone, kept []kv.Entry
		for i, e := range s.kinds() {
			entries := []kv.Entry{e, e}
			entries[1].Key = append(bytes.Clone(e.Key[:min(len(e.Key), 1000)]), "kept"...)
			apply(t, store, entries...)
			stays := refOf(&entries[1])
			beside := refOf(&entries[1])
			stays.Version.Time = e.Version.Time + 1 - 2*uint64(i%2)
			beside.Version.Node = e.Version.Node ^ 1
			refs = append(refs, stays, refOf(&e), refOf(&e), beside)
			want = append(want, false, true, false, false)
			gone = append(gone, e)
			kept = append(kept, entries[1])
		}
		refs = append(refs, kv.Ref{Key: []byte("unknown"), Version: at(1)})
		want = append(want, false)
		refs = append(refs, kv.Ref{Key: []byte("unknown")})
		want = append(want, false)
		var purged []bool
		if together {
			purged = purge(t, store, refs...)
		} else {
			for _, ref := range refs {
				purged = append(purged, purge(t, store, ref)...)
			}
		}
		if !slices.Equal(purged, want) {
			t.Errorf("Purge says %v, want %v", purged, want)
		}
		s.expectPurged(t, store, gone, kept)
		purgeWithout(t, store, kept)
	}
}

// expectPurged checks that the store holds exactly the entries in kept, and that it accepts older writes of
// the keys in gone as if those keys were new.
func (s *suite) expectPurged(t *testing.T, store kv.Store, gone, kept []kv.Entry) {
	t.Helper()
	all := model{}
	keys := make([][]byte, len(kept))
	for i := range kept {
		all.offer(kept[i])
		keys[i] = kept[i].Key
		expect(t, store, &kept[i])
	}
	for i := range gone {
		expectNone(t, store, gone[i].Key)
	}
	s.checkListed(t, store, keys)
	checkStats(t, store, all)
	for i := range gone {
		older := kv.Entry{Key: gone[i].Key, Version: kv.Version{Time: 1, Node: 1}, Value: []byte("older"), Expires: start}
		all.offer(older)
		if done := apply(t, store, older); done[0] != (kv.Applied{Held: older.Version}) {
			t.Errorf("%v after an older write of %s, which was purged", done[0], shorten(older.Key))
		}
		expect(t, store, &older)
		s.expectListed(t, store, &older)
	}
	checkStats(t, store, all)
}

// checkStats compares the store's Stats with the model at three times: before, between and after the expiries
// of the test entries.
func checkStats(t *testing.T, store kv.Store, want model) {
	t.Helper()
	counter, ok := store.(kv.Counter)
	if !ok {
		return
	}
	for _, now := range []int64{start - 20_000, start, start + 20_000} {
		got := counter.Stats(now)
		got.Resident = 0
		if got != want.stats(now) {
			t.Errorf("Stats(%d) = %+v, want %+v", now, got, want.stats(now))
		}
	}
}

// purgeWithout checks that Purge removes the entries if its purged argument is nil.
func purgeWithout(t *testing.T, store kv.Store, entries []kv.Entry) {
	t.Helper()
	var refs []kv.Ref
	for i := range entries {
		refs = append(refs, refOf(&entries[i]))
	}
	for _, refs := range [][]kv.Ref{refs, nil} {
		if err := store.(kv.Purger).Purge(context.Background(), refs, nil); err != nil {
			t.Fatalf("Purge without purged: %v", err)
		}
	}
	for i := range entries {
		expectNone(t, store, entries[i].Key)
	}
}

// testPurgeMany purges enough keys in one call that a store must split the work. It then purges the remaining
// keys, some of them during a scan.
func (s *suite) testPurgeMany(t *testing.T) {
	store, entries := s.crowded(t)
	var refs, rest []kv.Ref
	for i := range entries {
		if i%3 == 0 {
			rest = append(rest, refOf(&entries[i]))
		} else {
			refs = append(refs, refOf(&entries[i]))
		}
	}
	for i, purged := range purge(t, store, refs...) {
		if !purged {
			t.Fatalf("Purge says that it did not purge number %d of %d", i, len(refs))
		}
	}
	for i := range entries {
		if i%3 == 0 {
			expect(t, store, &entries[i])
		} else {
			expectNone(t, store, entries[i].Key)
		}
	}
	if scanner, ok := store.(kv.Scanner); ok {
		purgeVisited(t, store, scanner, rest)
		s.checkListed(t, store, nil)
	} else {
		purge(t, store, rest...)
	}
	checkStats(t, store, model{})
	for i := range entries {
		expectNone(t, store, entries[i].Key)
	}
	applyAll(t, store, entries)
	expectEach(t, store, entries)
}

// purgeVisited scans partition 0, which must hold exactly the entries in refs. At every 40th entry, the
// visitor purges that one and the next 19, so that some purges cross the store's page boundaries. The scan
// may or may not visit those 19, but must visit all others. The remaining entries are purged at the end.
func purgeVisited(t *testing.T, store kv.Store, scanner kv.Scanner, refs []kv.Ref) {
	t.Helper()
	var visited [][]byte
	var failed error
	err := scanner.Scan(context.Background(), 0, nil, func(e *kv.Entry) bool {
		visited = append(visited, bytes.Clone(e.Key))
		at := slices.IndexFunc(refs, func(r kv.Ref) bool { return bytes.Equal(r.Key, e.Key) })
		if at < 0 || at%40 != 0 {
			return true
		}
		failed = store.(kv.Purger).Purge(context.Background(), refs[at:min(at+20, len(refs))], nil)
		return failed == nil
	})
	if err != nil || failed != nil {
		t.Fatal(err, failed)
	}
	for i, ref := range refs {
		has := slices.ContainsFunc(visited, func(k []byte) bool { return bytes.Equal(k, ref.Key) })
		if stays := i%40 == 0 || i%40 >= 20; stays && !has {
			t.Errorf("%s was not visited, number %d of %d", ref.Key, i, len(refs))
		}
	}
	purge(t, store, refs...)
}

// testPurgeDuringWrites writes and purges the same keys concurrently. Each call must find the version that
// another one left, so an entry may disappear only if a purge reported removing it.
func (s *suite) testPurgeDuringWrites(t *testing.T) {
	const writers, keys = 3, 3
	writes := s.effort(300, 60)       // minimum count
	purges := int64(s.effort(60, 10)) // minimum count
	store := s.opened(t)
	var h history
	var newest [keys]atomic.Int64 // the number of the most recently started write of each key
	var purged atomic.Int64
	var writing, purging sync.WaitGroup
	done := make(chan struct{})
	needsMore := func(written int) bool {
		return written < writes || (purged.Load() < purges && written < 50*writes)
	}
	for w := range writers {
		writing.Go(func() {
			for n := 0; needsMore(n) && !t.Failed(); n++ {
				k := n % keys
				e := write(key(k), 1+w+writers*(n/keys))
				if n%4 == 3 {
					e = deletion(e.Key, 1+w+writers*(n/keys))
				}
				newest[k].Store(int64(e.Version.Time - start<<16))
				var result [1]kv.Applied
				if err := store.Apply(context.Background(), []kv.Entry{e}, result[:]); err != nil {
					t.Error(err)
				}
				h.add(e.Key, result[0])
			}
		})
		purging.Go(func() {
			for !t.Failed() && !pollDone(done) {
				n, err := purgeNewest(store, &h, key(w), at(int(newest[w].Load())))
				if err != nil {
					t.Error(err)
				}
				purged.Add(n)
			}
		})
	}
	writing.Wait()
	close(done)
	purging.Wait()
	for k := range keys {
		e, err := store.Get(context.Background(), key(k), nil)
		if err != nil && !errors.Is(err, kv.ErrNotFound) {
			t.Error(err)
		}
		if err := h.check(key(k), e.Version); err != nil {
			t.Error(err)
		}
	}
}

// purgeNewest tries to purge both the stored version of k and the version other. It records each removal in
// h, and returns their number.
func purgeNewest(store kv.Store, h *history, k []byte, other kv.Version) (n int64, err error) {
	e, err := store.Get(context.Background(), k, nil)
	if err != nil && !errors.Is(err, kv.ErrNotFound) {
		return 0, err
	}
	refs := []kv.Ref{{Key: k, Version: e.Version}, {Key: k, Version: other}}
	purged := make([]bool, 2)
	if err := store.(kv.Purger).Purge(context.Background(), refs, purged); err != nil {
		return 0, err
	}
	for i := range refs {
		if purged[i] {
			h.add(k, kv.Applied{Was: refs[i].Version})
			n++
		}
	}
	return n, nil
}
