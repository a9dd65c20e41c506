package pebblekv

import (
	"math"
	"testing"

	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/kv"
)

func TestListingCachesTheHeadsThatItReads(t *testing.T) {
	t.Parallel()
	s := openCold(t, 10, coldEntries(10))
	for range 2 {
		for _, e := range s.entries {
			must(t, indexes{s.Store}.Lookup(t.Context(), e.Key, false, func(got *kv.Entry, size int) {
				if got.Version != e.Version || size != coldValue {
					t.Errorf("%q has the version %v and %d bytes", e.Key, got.Version, size)
				}
			}))
		}
	}
	if searches := s.engine.diskStats().EntryMisses; searches != int64(len(s.entries)) {
		t.Errorf("two listings of %d keys have searched Pebble %d times", len(s.entries), searches)
	}
}

func TestListingDoesNotCacheAnEntryThatIsPurgedDuringItsRead(t *testing.T) {
	t.Parallel()
	s := openCold(t, 10, coldEntries(10))
	e := s.entries[0]
	s.engine.cached.put(&e, nil, new([maxRow]byte)) // The purge then needs no read.
	s.disk.holdUntil(math.MaxInt)
	listed := make(chan error)
	go func() { listed <- indexes{s.Store}.Lookup(t.Context(), e.Key, true, func(*kv.Entry, int) {}) }()
	awaitTrue(t, "the read of the listing", func() bool { return s.disk.mostInFlight() > 0 })
	s.purge(s.entries[:1])
	s.disk.release()
	must(t, <-listed)
	if got, isCached := s.GetCachedVersion(e.Key); isCached {
		t.Errorf("the purged key is cached with the version %v", got.Version)
	}
}

func TestPrefetchOfSizesReadsOnlyKeysWithoutHeads(t *testing.T) {
	t.Parallel()
	const cached, uncached = 6, 4
	s := openCold(t, 10, coldEntries(cached+uncached))
	for i := range cached {
		s.engine.cached.put(&s.entries[i], nil, new([maxRow]byte))
	}
	indexes{s.Store}.Prefetch(t.Context(), len(s.entries), math.MaxInt, keysFor(s.entries, derived.LookUpSize))
	if reads := s.disk.reads.Load(); reads != uncached {
		t.Errorf("the prefetch took %d reads, want %d", reads, uncached)
	}
}
