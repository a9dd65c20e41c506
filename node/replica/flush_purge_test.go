package replica

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/kv"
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
