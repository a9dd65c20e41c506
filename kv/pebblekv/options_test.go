package pebblekv

import (
	"runtime"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/thunderdb/thunderdb/kv"
)

func TestSmallCacheHoldsBlocksBesideTheDefaultMemtables(t *testing.T) {
	t.Parallel()
	s, err := Open("store", Options{FS: vfs.NewMem(), CacheBytes: 16 << 20, Partitions: 1})
	must(t, err)
	defer s.Close()
	const size = 128 << 10
	for n := range 3 * defaultMemTable / size { // The memtables grow to their full size.
		must(t, put(s, wideEntry(n, size)))
	}
	e := s.now.Load().engine
	e.limitHeads(e.db.Metrics()) // This would otherwise happen in the background.
	checkBlockIsCached(t, s, wideEntry(0, size))
}

func TestTablesStayOpenUpToTheLimit(t *testing.T) {
	t.Parallel()
	cfg := small("store", vfs.NewMem())
	cfg.partitions = 1
	cfg.openTables = 80
	cfg.manualCompactions = true
	s := mustOpen(t, cfg)
	defer s.Close()
	db := s.now.Load().engine.db
	tables := func() int64 { return db.Metrics().Total().TablesCount }
	for n := 0; tables() < int64(cfg.openTables); n++ {
		must(t, db.Set(appendEntryKey(nil, 0, wideEntry(n, 0).Key), nil, nil))
		must(t, db.Flush())
	}
	readAll := func() (opened int64) {
		before := db.Metrics().FileCache.Misses
		_, err := db.SSTables(pebble.WithProperties())
		must(t, err)
		return db.Metrics().FileCache.Misses - before
	}
	readAll()
	if opened := readAll(); opened > 0 {
		t.Errorf("%d of %d tables were opened again, with a limit of %d", opened, tables(), cfg.openTables)
	}
}

// It is not parallel, because it sets GOMAXPROCS.
func TestMoreCoresDoNotKeepLargeBlocksOutOfTheCache(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(4))
	s, err := Open("store", Options{FS: vfs.NewMem(), CacheBytes: 128 << 20, MemTableBytes: 1 << 20, Partitions: 1})
	must(t, err)
	defer s.Close()
	large := wideEntry(0, 18<<20) // It fits only if the cache has four shards, and all of its size.
	must(t, put(s, large))
	checkBlockIsCached(t, s, large)
}

// checkBlockIsCached reads an entry from a table, and requires that its block stays in the cache.
func checkBlockIsCached(t *testing.T, s *Store, e kv.Entry) {
	t.Helper()
	db := s.now.Load().engine.db
	must(t, db.Flush())
	_, err := s.Get(t.Context(), e.Key, nil)
	must(t, err)
	if cached := db.Metrics().BlockCache.Size; cached < int64(len(e.Value)) {
		t.Errorf("after reading %d bytes from a table, %d bytes of blocks are cached", len(e.Value), cached)
	}
}
