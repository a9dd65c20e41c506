package replica

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/test/testkit/fakes"
)

// observedPurges calls a function before each purge.
type observedPurges struct {
	*cachingStore
	observe func(keys int)
}

func (s observedPurges) Purge(ctx context.Context, refs []kv.Ref, purged []bool) error {
	s.observe(len(refs))
	return s.cachingStore.Purge(ctx, refs, purged)
}

func TestPurgeAfterAFlushUsesSmallBatchesOnlyBesideRequests(t *testing.T) {
	t.Parallel()
	for requests, want := range map[int]int{0: purgeBatch, 10: smallPurgeBatch} {
		withReplica(t, func(t *testing.T, f *fixture) {
			entries := make([]kv.Entry, 2*purgeBatch)
			for i := range entries {
				entries[i] = kv.Entry{Key: fmt.Append(nil, i), Version: kv.Version{Time: 10, Node: 1}}
			}
			must(t, f.disk.Apply(t.Context(), entries, make([]kv.Applied, len(entries))))
			var batches []int
			f.stall.MayStall = true
			f.store = observedPurges{f.disk, func(keys int) {
				batches = append(batches, keys)
				for range requests {
					f.Serve(t.Context(), newReadCall(newRing))
				}
				time.Sleep(100 * time.Millisecond) // This is simulated time.
			}}
			must(t, f.purgeFlushed(t.Context(), &FlushTimes{20}))
			if left := f.disk.Stats(0).Entries; batches[1] != want || left != 0 {
				t.Errorf("with %d requests each, the batches %v left %d entries; want batches of %d, and none left", requests, batches, left, want)
			}
		})
	}
}

// meteredScans counts the entries that its scans visit. Those of its key index do not count.
type meteredScans struct {
	*cachingStore
	index   derived.Index // It may be nil.
	visited int
}

func (s *meteredScans) ChangeIndex() derived.Index { return s.index }

func (s *meteredScans) Scan(ctx context.Context, p int, from []byte, visit func(*kv.Entry) bool) error {
	return s.ScanRange(ctx, p, from, nil, visit)
}

func (s *meteredScans) ScanRange(ctx context.Context, p int, from, end []byte, visit func(*kv.Entry) bool) error {
	return s.cachingStore.ScanRange(ctx, p, from, end, func(e *kv.Entry) bool {
		s.visited++
		return visit(e)
	})
}

// meterScans gives the replica a store without a key index that counts its scans.
func (f *fixture) meterScans() *meteredScans {
	store := &meteredScans{cachingStore: f.disk}
	f.store = store
	return store
}

// fill stores entries with a version's time in a namespace. Every other one is a tombstone.
func (f *fixture) fill(id namespace.ID, prefix string, count int, at uint64) {
	entries := make([]kv.Entry, count)
	for i := range entries {
		entries[i] = kv.Entry{Key: id.Key(fmt.Append(nil, prefix, i)), Version: kv.Version{Time: at, Node: 1}, Deleted: i%2 == 1}
	}
	must(f.t, f.disk.Apply(f.t.Context(), entries, make([]kv.Applied, count)))
}

// expectPurge completes the pending purge, and checks how many entries are left.
func (f *fixture) expectPurge(want int) {
	f.t.Helper()
	must(f.t, f.completeFlush(f.t.Context()))
	left := 0
	must(f.t, f.disk.Scan(f.t.Context(), 0, nil, func(*kv.Entry) bool {
		left++
		return true
	}))
	if left != want {
		f.t.Errorf("the purge has left %d entries, want %d", left, want)
	}
}

func TestPurgeReadsNoOtherDatabases(t *testing.T) {
	t.Parallel()
	const manyKeys = maxSearchBytes / 1000
	for name, test := range map[string]struct {
		indexed, damaged bool
		keys, scanned    int
	}{
		"with an index":    {indexed: true, keys: 10},
		"without an index": {keys: 10, scanned: 10 + 4 + 2}, // It meets the first entry of each gap.
		"with damage":      {indexed: true, damaged: true, keys: 10, scanned: 10 + 4 + 2},
		"with many keys":   {indexed: true, keys: manyKeys, scanned: manyKeys + 4 + 2},
	} {
		withReplica(t, func(t *testing.T, f *fixture) {
			store := f.meterScans()
			if test.indexed {
				store.index = fakes.KeyIndex{Partitions: 1, Index: fakes.Index{Scanner: f.disk, Coverage: func() (uint64, bool) { return 0, !test.damaged }}}
			}
			f.fill(0, strings.Repeat("k", 1000), test.keys, 10)
			f.fill(0, "\xff\xff", 1, 10) // This sorts after the other namespaces.
			f.fill(0, "newer", 1, 30)
			f.fill(2, "k", 2, 10)
			for _, other := range []namespace.ID{1, 3, namespace.Internal} {
				f.fill(other, "k", 100, 10)
			}
			must(t, f.TakeFlushes(t.Context(), FlushTimes{0: 20, 2: 20}))
			f.expectPurge(301)
			if store.visited != test.scanned {
				t.Errorf("%s: the purge has scanned %d entries, want %d", name, store.visited, test.scanned)
			}
		})
	}
}

func TestPurgeSkipsDatabasesThatArePurgedAlready(t *testing.T) {
	t.Parallel()
	for _, restarts := range []bool{false, true} {
		withReplica(t, func(t *testing.T, f *fixture) {
			must(t, f.TakeFlushes(t.Context(), FlushTimes{0: 20}))
			f.expectPurge(0)
			if restarts {
				f.restart()
			}
			store := f.meterScans()
			f.fill(0, "k", 100, 30)
			f.fill(1, "k", 5, 30)
			must(t, f.TakeFlushes(t.Context(), FlushTimes{1: 40}))
			f.expectPurge(100)
			if store.visited != 5 {
				t.Errorf("the purge has scanned %d entries, want 5", store.visited)
			}
		})
	}
}

func TestPurgeCoversAllPendingFlushes(t *testing.T) {
	t.Parallel()
	for _, crashes := range []bool{false, true} {
		withReplica(t, func(t *testing.T, f *fixture) {
			f.fill(0, "k", 5, 10)
			f.fill(1, "k", 5, 10)
			must(t, f.TakeFlushes(t.Context(), FlushTimes{0: 20}))
			must(t, f.TakeFlushes(t.Context(), FlushTimes{1: 20}))
			if crashes {
				f.restart()
			}
			f.expectPurge(0)
		})
	}
}
