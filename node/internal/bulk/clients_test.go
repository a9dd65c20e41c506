package bulk

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/node/internal/distance"
	"github.com/thunderdb/thunderdb/node/internal/member"
)

// countingWriter is a cluster with one node that reports its requests, and one that is silent.
type countingWriter struct {
	fakeWriter
	requests atomic.Int64
}

func (w *countingWriter) ClientCounters(ctx context.Context) map[string]func() (int64, error) {
	return map[string]func() (int64, error){
		"healthy": func() (int64, error) { return w.requests.Load(), nil },
		"silent": func() (int64, error) {
			<-ctx.Done()
			return 0, ctx.Err()
		},
	}
}

func TestBatchSizeFollowsClientsWhileANodeIsSilent(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := new(countingWriter)
		w.requests.Store(1 << 40)
		load := NewLoader(&member.Self{Name: "n1", Timeout: time.Minute, Distances: distance.NewTable(0)}, w, nil, 0).Start(t.Context(), nil)
		synctest.Wait()
		if got := load.nextBatch(); got != smallBatch {
			t.Errorf("the first batch has the limits %+v, although the earlier requests may be recent", got)
		}
		for _, step := range []struct {
			after     string
			requests  int64
			wantSmall bool
		}{
			{"requests before the load", 0, false},
			{"one request", 1, true},
			{"a second without requests", 0, true},
			{"two seconds without requests", 0, false},
			{"new requests", 1000, true},
		} {
			w.requests.Add(step.requests)
			time.Sleep(time.Second) // This is simulated time.
			synctest.Wait()
			if got := load.nextBatch(); (got == smallBatch) != step.wantSmall {
				t.Errorf("after %s, a batch has the limits %+v; want a small batch: %t", step.after, got, step.wantSmall)
			}
		}
		for range 10 {
			load.loader.self.Distances.SampleFsync(3 * time.Millisecond)
		}
		if got, want := load.nextBatch().records, 4*smallBatch.records; got != want {
			t.Errorf("on a slow disk, a batch has %d records, want %d", got, want)
		}
		began := time.Now()
		if err := load.Close(); err != nil || time.Since(began) > 0 {
			t.Errorf("Close returned %v after %v; it must not wait for the silent node", err, time.Since(began))
		}
	})
}

func TestSmallBatchOfDocumentsIsLimitedByBytes(t *testing.T) {
	t.Parallel()
	const size = 4 << 10
	var w window
	for range smallBatch.records {
		w.add(0, &Record{Key: []byte("k"), Value: make([]byte, size-1)}, 0)
	}
	var b batch
	w.take(&b, smallBatch)
	if want := smallBatch.bytes / size; len(b.ops) != want {
		t.Errorf("the batch has %d records, want %d", len(b.ops), want)
	}
}
