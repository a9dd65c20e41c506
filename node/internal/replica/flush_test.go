package replica

import (
	"testing"
	"testing/synctest"

	"github.com/thunderdb/thunderdb/kv"
)

func TestCachedReadHidesAFlushedEntryBeforeItsPurge(t *testing.T) {
	t.Parallel()
	withReplica(t, func(t *testing.T, f *fixture) {
		must(t, f.write(newRing, kv.Apply, at(10)).Err)
		must(t, f.TakeFlushes(t.Context(), FlushTimes{20}))
		call := newReadCall(newRing)
		if !f.ServeCached(call) {
			t.Fatal("the entry is not cached")
		}
		if got := call.Results[0].Entry; !got.Deleted {
			t.Errorf("got %+v, want the tombstone of the flush", got)
		}
	})
}

// Otherwise an update could read a value before the flush, and store it above the flush time.
func TestPromiseWaitsForAFlushInProgress(t *testing.T) {
	t.Parallel()
	withReplica(t, func(t *testing.T, f *fixture) {
		must(t, f.write(newRing, kv.Apply, at(10)).Err)
		_, err := f.PrepareFlush(t.Context(), FlushRequest{ID: 1, Ring: newRing})
		must(t, err)
		promised := make(chan kv.Result, 1)
		go func() { promised <- f.write(newRing, kv.Promise, at(30)) }()
		synctest.Wait()
		_, err = f.Flush(t.Context(), FlushRequest{ID: 1, Ring: newRing, Times: FlushTimes{20}})
		must(t, err)
		if got := <-promised; got.Err != nil || !got.Entry.Deleted {
			t.Errorf("got %+v, want the tombstone of the flush", got)
		}
	})
}
