package pebblekv

import (
	"crypto/rand"
	"fmt"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/thunderdb/thunderdb/kv"
)

func TestDiskStatsShowWhetherTheDataInUseFitsTheCache(t *testing.T) {
	t.Parallel()
	const keys = 400
	for _, c := range []struct {
		name               string
		cache              int64
		size               int
		wantHits, wantFits bool
	}{
		{"in the entry cache", 64 << 20, 10, true, true},
		{"in the block cache", 64 << 20, 8 << 10, false, true},
		{"in neither", 1 << 20, 8 << 10, false, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			cfg := small("/store", vfs.NewMem())
			cfg.partitions = 1
			cfg.cache = c.cache
			s := mustOpen(t, cfg)
			defer s.Close()
			e := s.now.Load().engine
			value := make([]byte, c.size)
			for i := range keys {
				rand.Read(value)
				if err := put(s, kv.Entry{Key: fmt.Append(nil, i), Value: value, Version: kv.Version{Time: 1}}); err != nil {
					t.Fatal(err)
				}
			}
			if err := e.db.Compact(t.Context(), entryKeys.Start, entryKeys.End, false); err != nil {
				t.Fatal(err)
			}
			readLikeAReplica(t, s, keys)
			before := e.diskStats()
			readLikeAReplica(t, s, keys)
			after := e.diskStats()

			hits := after.EntryHits - before.EntryHits
			misses := after.EntryMisses - before.EntryMisses
			if hits+misses != keys || (hits > misses) != c.wantHits {
				t.Errorf("%d reads count as %d hits and %d misses", keys, hits, misses)
			}
			if uncached := (after.BlockMissBytes - before.BlockMissBytes) / keys; (uncached < 1000) != c.wantFits {
				t.Errorf("got %d uncached bytes per read, want the data to fit: %t", uncached, c.wantFits)
			}
			if after.ReadAmplification == 0 {
				t.Error("the read amplification is 0, although there are tables")
			}
		})
	}
}

func readLikeAReplica(t *testing.T, s *Store, keys int) {
	t.Helper()
	for i := range keys {
		key := fmt.Append(nil, i)
		if _, found := s.GetCached(key, nil); found {
			continue
		}
		if _, err := s.Get(t.Context(), key, nil); err != nil {
			t.Fatal(err)
		}
	}
}
