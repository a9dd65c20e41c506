package pebblekv

import (
	"errors"
	"math"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/kv"
)

func wantMissing(t *testing.T, s *Store, key []byte) {
	t.Helper()
	if _, err := s.Get(t.Context(), key, nil); !errors.Is(err, kv.ErrNotFound) {
		t.Fatalf("reading the missing key %q: %v", key, err)
	}
}

func TestInsertSearchesForItsKeyOnlyOnce(t *testing.T) {
	t.Parallel()
	s := openCold(t, 10, coldEntries(10))
	added := wideEntry(10, 10)
	wantMissing(t, s.Store, added.Key)
	wantMissing(t, s.Store, added.Key)
	must(t, put(s.Store, added))
	if searches := s.engine.diskStats().EntryMisses; searches != 1 {
		t.Errorf("two reads and an insert have searched Pebble %d times", searches)
	}
}

func TestInsertDoesNotRepeatTheSearchOfItsPrefetch(t *testing.T) {
	t.Parallel()
	s := openCold(t, 10, coldEntries(10))
	added := []kv.Entry{wideEntry(10, 10)}
	s.engine.prefetch(t.Context(), 1, math.MaxInt, keysFor(added, derived.Replace), foregroundReads)
	if loads, _ := s.engine.planWindow(1, keysFor(added, derived.Replace)); len(loads) != 0 {
		t.Error("the key would be prefetched again")
	}
	must(t, s.Apply(t.Context(), added, nil))
	if unused := s.engine.cached.lookups.prefetched.Load(); unused != 0 {
		t.Error("the insert has not used the prefetch")
	}
	if stats := s.engine.diskStats(); stats.EntryHits != 0 || stats.EntryMisses != 1 {
		t.Errorf("the cache reports %d hits and %d misses, want only one miss", stats.EntryHits, stats.EntryMisses)
	}
}

func TestKeyThatWasMissingIsFoundAfterItsHeadIsEvicted(t *testing.T) {
	t.Parallel()
	s := openCold(t, 10, coldEntries(10))
	added := wideEntry(10, 10)
	added.Version.Time = 5
	wantMissing(t, s.Store, added.Key)
	must(t, put(s.Store, added))

	s.engine.cached.remove(added.Key)
	older := added
	older.Version.Time--
	must(t, put(s.Store, older))
	s.engine.cached.remove(added.Key)
	if got, err := s.Get(t.Context(), added.Key, nil); err != nil || got.Version != added.Version {
		t.Errorf("got the version %v and %v, want %v", got.Version, err, added.Version)
	}
}

func TestMissingKeyHidesNoKeyWithTheSameHash(t *testing.T) {
	t.Parallel()
	cfg := crashConfig(vfs.NewMem())
	cfg.headHashMask = 0
	s := mustOpen(t, cfg)
	defer s.Close()
	stored := wideEntry(1, 10)
	must(t, put(s, stored))
	s.now.Load().engine.cached.clear()
	wantMissing(t, s, wideEntry(2, 10).Key)
	if _, err := s.Get(t.Context(), stored.Key, nil); err != nil {
		t.Error(err)
	}
}

func TestClearedCacheForgetsMissingKeys(t *testing.T) {
	t.Parallel()
	s := openCold(t, 1, coldEntries(10))
	e := wideEntry(10, 10)
	wantMissing(t, s.Store, e.Key)
	must(t, s.engine.db.Set(appendEntryKey(nil, 0, e.Key), kv.AppendEntry(nil, &e), nil)) // Damage has revived it.
	s.engine.cached.clear()
	if _, err := s.Get(t.Context(), e.Key, nil); err != nil {
		t.Error(err)
	}
}
