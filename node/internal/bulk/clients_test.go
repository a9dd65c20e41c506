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
		w.requests.Store(1)
		load := NewLoader(&member.Self{Name: "n1", Timeout: time.Minute, Distances: distance.NewTable(0)}, w, nil, 0).Start(t.Context(), nil)
		synctest.Wait()
		if got := load.nextBatch("n1"); got != smallBatch {
			t.Errorf("the first batch has the limits %+v, although the earlier requests may be recent", got)
		}
		time.Sleep(sampleInterval) // This is simulated time.
		synctest.Wait()
		if got := load.nextBatch("n1"); got != smallBatch {
			t.Errorf("a batch has the limits %+v, although a client may just have begun", got)
		}
		for _, step := range []struct {
			after     string
			requests  int64
			wantSmall bool
		}{
			{"requests before the load", 0, false},
			{"one request", 1, false},
			{"ten requests", 10, true},
			{"a second without requests", 0, true},
			{"two seconds without requests", 0, false},
			{"new requests", 1000, true},
		} {
			w.requests.Add(step.requests)
			time.Sleep(time.Second) // This is simulated time.
			synctest.Wait()
			if got := load.nextBatch("n1"); (got == smallBatch) != step.wantSmall {
				t.Errorf("after %s, a batch has the limits %+v; want a small batch: %t", step.after, got, step.wantSmall)
			}
		}
		for range 10 {
			load.loader.self.Distances.SampleFsync(3 * time.Millisecond)
		}
		if got, want := load.nextBatch("n1").records, 4*smallBatch.records; got != want {
			t.Errorf("on a slow disk, a batch has %d records, want %d", got, want)
		}
		began := time.Now()
		if err := load.Close(); err != nil || time.Since(began) > 0 {
			t.Errorf("Close returned %v after %v; it must not wait for the silent node", err, time.Since(began))
		}
	})
}

func TestOnlyAnApplicationMakesBatchesSmall(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		every     time.Duration
		requests  int64
		wantSmall bool
	}{
		"a health check":                        {time.Second, 1, false},
		"a check that writes and reads":         {2 * time.Second, 2, false},
		"a client that waits for large batches": {300 * time.Millisecond, 1, true},
		"50 requests a second":                  {20 * time.Millisecond, 1, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := new(countingWriter)
			load := NewLoader(&member.Self{Name: "n1", Timeout: time.Minute, Distances: distance.NewTable(0)}, w, nil, 0).Start(t.Context(), nil)
			defer load.Close()
			time.Sleep(sampleInterval) // The second round does not wait for the silent node.
			const step = 10 * time.Millisecond
			for elapsed := time.Duration(0); elapsed < 20*time.Second; elapsed += step {
				time.Sleep(step) // This is simulated time.
				synctest.Wait()
				if elapsed%test.every == 0 {
					w.requests.Add(test.requests)
				}
				isSettled := elapsed > 10*test.every || !test.wantSmall
				if isSmall := load.nextBatch("n1") == smallBatch; isSettled && isSmall != test.wantSmall {
					t.Fatalf("after %v beside %s, batches are small: %t, want %t", elapsed, name, isSmall, test.wantSmall)
				}
			}
		})
	}
}

func TestSmallBatchGrowsWithTheDistanceToItsOwner(t *testing.T) {
	t.Parallel()
	links := map[string]*distance.Link{"near": {}, "far": {}}
	for range 10 {
		links["near"].Sample(time.Now(), 100*time.Microsecond)
		links["far"].Sample(time.Now(), 9*time.Millisecond)
	}
	table := distance.NewTable(0)
	table.SetLinks(links)
	table.Refresh(time.Now())
	load := &Load{loader: &Loader{self: &member.Self{Name: "self", Distances: table}}, sizes: diskLoad}
	for owner, scale := range map[string]int{"self": 1, "near": 1, "far": 10} {
		if got, want := load.nextBatch(owner).records, scale*smallBatch.records; got != want {
			t.Errorf("a batch for %s has %d records, want %d", owner, got, want)
		}
	}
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
