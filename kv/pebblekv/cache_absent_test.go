package pebblekv

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/thunderdb/thunderdb/kv"
)

// cacheMiss reads a key that does not exist, and requires that the store remembers this.
func cacheMiss(t *testing.T, s *Store, key []byte) {
	t.Helper()
	if _, err := s.Get(t.Context(), key, nil); !errors.Is(err, kv.ErrNotFound) {
		t.Fatalf("Get(%q) returns %v", key, err)
	}
	if !s.now.Load().engine.cached.isAbsent(key) {
		t.Fatalf("the miss of %q is not cached", key)
	}
}

// A load does not cache the entries that it writes.
func TestKeyIsFoundAfterAMissAndALoad(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		cfg, err := Options{FS: vfs.NewMem(), Partitions: 4}.config("store")
		must(t, err)
		s := openIndexed(t, cfg)
		for first := 0; first < 2*minLoad; first += pieceKeys {
			key := benchEntry(uint64(first), 8).Key
			cacheMiss(t, s.Store, key)
			s.write(time.Since(s.start), first, pieceKeys, 8)
			if _, err := s.Get(t.Context(), key, nil); err != nil {
				t.Fatalf("after %d keys of a load: %v", first, err)
			}
		}
	})
}

func TestFloodOfMissesEvictsNoEntries(t *testing.T) {
	t.Parallel()
	cfg := crashConfig(vfs.NewMem())
	cfg.cache = 8 << 20
	s := mustOpen(t, cfg)
	defer s.Close()
	entries := wideEntries(10, 8)
	must(t, s.Apply(t.Context(), entries, nil))

	const keyBytes = 200
	missing := func(i int64) []byte { return fmt.Appendf(nil, "%0*d", keyBytes, i) }
	misses := cfg.cache / keyBytes
	for i := range misses {
		cacheMiss(t, s, missing(i))
	}
	for _, e := range entries {
		if _, cached := s.GetCached(e.Key, nil); !cached {
			t.Errorf("%q was evicted", e.Key)
		}
	}
	var keptBytes int64
	for i := range misses {
		if s.now.Load().engine.cached.isAbsent(missing(i)) {
			keptBytes += keyBytes
		}
	}
	if keptBytes > cfg.cache/absentShare {
		t.Errorf("absent keys take %d of the cache's %d bytes", keptBytes, cfg.cache)
	}
}
