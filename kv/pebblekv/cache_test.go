package pebblekv

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/thunderdb/thunderdb/kv"
)

func TestCacheFollowsTheDatabase(t *testing.T) {
	t.Parallel()
	for name, key := range map[string][]byte{"a short key": []byte("k"), "a key too long for a head": bytes.Repeat([]byte("k"), 300)} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cfg := crashConfig(vfs.NewMem())
			cfg.cache = 8 << 20
			s := mustOpen(t, cfg)
			defer s.Close()
			stamp := 0
			put := func(size int, contentType string, others int) {
				t.Helper()
				stamp++
				entry := kv.Entry{
					Key: key, Version: version(stamp), Value: bytes.Repeat([]byte{byte(stamp)}, size),
					ContentType: contentType, Expires: int64(stamp % 2),
				}
				entries := []kv.Entry{entry}
				for i := range others {
					entries = append(entries, kv.Entry{Key: fmt.Append(nil, i), Version: version(stamp)})
				}
				done := make([]kv.Applied, len(entries))
				if err := s.Apply(t.Context(), entries, done); err != nil || done[0].Was != version(stamp-1) {
					t.Fatalf("write %d has replaced %v: %v", stamp, done[0].Was, err)
				}
				got, cached := s.GetCached(key, nil)
				if wantCached := size <= 100 && others == 0; cached && !sameEntry(&got, &entry) || wantCached && !cached {
					t.Fatalf("after write %d of %d bytes: cached is %t, with %v", stamp, size, cached, got.Version)
				}
				if got, err := s.Get(t.Context(), key, nil); err != nil || !sameEntry(&got, &entry) {
					t.Fatalf("after write %d the key has %v: %v", stamp, got.Version, err)
				}
				entry.Value = nil
				got, cached = s.GetCachedVersion(key)
				if wantCached := size <= 100 || len(key) == 1; cached && !sameEntry(&got, &entry) || wantCached && !cached {
					t.Fatalf("after write %d of %d bytes: the version is cached: %t, with %+v", stamp, size, cached, got)
				}
			}
			for _, size := range []int{10, 100, maxRow - 100, shortValue, maxRow, 0, shortValue + 1} {
				put(size, "application/json", 0)
			}
			put(100, "image/png", bulkKeys)
			put(10, strings.Repeat("t", 600), 0)
			put(10, "", bulkKeys)
			put(100, "", 0)
			if err := s.Purge(t.Context(), []kv.Ref{{Key: key, Version: version(stamp)}}, nil); err != nil {
				t.Fatal(err)
			}
			if _, err := s.Get(t.Context(), key, nil); !errors.Is(err, kv.ErrNotFound) {
				t.Errorf("Get after a purge = %v; want ErrNotFound", err)
			}
			if _, cached := s.GetCachedVersion(key); cached {
				t.Error("after a purge, the version is cached")
			}
		})
	}
}

func TestEntriesOfAFailedBatchAreNotShown(t *testing.T) {
	t.Parallel()
	for _, size := range []int{0, shortValue + 1} {
		s := mustOpen(t, crashConfig(vfs.NewMem()))
		defer s.Close()
		w := &work{engine: s.now.Load().engine, entries: []kv.Entry{{Key: []byte("k"), Version: version(1), Value: make([]byte, size)}}}
		w.place()
		err := w.commitPiece(w.places, func(w *work, places []place) error {
			return errors.Join(w.applyKey(places), kv.ErrCorrupt)
		})
		if _, read := s.Get(t.Context(), []byte("k"), nil); err == nil || !errors.Is(read, kv.ErrNotFound) {
			t.Errorf("a value of %d bytes: the batch returns %v, and a read %v", size, err, read)
		}
	}
}

func TestBulkLoadLeavesTheRowCacheAlone(t *testing.T) {
	t.Parallel()
	s := mustOpen(t, crashConfig(vfs.NewMem()))
	defer s.Close()
	if err := s.Apply(t.Context(), wideEntries(bulkKeys, 100), nil); err != nil {
		t.Fatal(err)
	}
	if s.now.Load().engine.cached.rows.rows.Load() != nil {
		t.Error("the row cache is allocated")
	}
}

func wideEntries(count, size int) []kv.Entry {
	entries := make([]kv.Entry, count)
	for n := range entries {
		entries[n] = wideEntry(n, size)
	}
	return entries
}
