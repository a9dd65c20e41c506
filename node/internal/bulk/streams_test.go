package bulk

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/distance"
	"github.com/thunderdb/thunderdb/node/internal/member"
	"github.com/thunderdb/thunderdb/test/testkit/ringtest"
)

// pacedWriter takes some simulated time for each batch, and counts those in flight.
type pacedWriter struct {
	fakeWriter
	batchTime  time.Duration
	hasClients bool

	inFlight, mostInFlight int // guarded by mu
}

func (w *pacedWriter) WriteBatch(ctx context.Context, ops []kv.Op, results []kv.Result) error {
	w.count(1)
	defer w.count(-1)
	time.Sleep(w.batchTime)
	return w.fakeWriter.WriteBatch(ctx, ops, results)
}

func (w *pacedWriter) count(change int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.inFlight += change
	w.mostInFlight = max(w.mostInFlight, w.inFlight)
}

func (w *pacedWriter) ClientCounters(context.Context) map[string]func() (int64, error) {
	if !w.hasClients {
		return nil
	}
	return map[string]func() (int64, error){"n1": func() (int64, error) { return time.Now().UnixMilli(), nil }}
}

func TestBatchesOfAnOwnerOverlapAndKeepEachKeysOrder(t *testing.T) {
	t.Parallel()
	const (
		keys   = 1000
		rounds = 10
	)
	for name, test := range map[string]struct {
		cpus       int
		batchTime  time.Duration
		hasClients bool
		want       int
	}{
		"four CPUs":     {4, time.Millisecond, true, 1},
		"eight CPUs":    {8, time.Millisecond, true, 2},
		"small batches": {64, time.Millisecond, true, 4},
		"large batches": {64, time.Millisecond, false, 2},
		"a slow owner":  {64, quickBatch, false, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := &pacedWriter{batchTime: test.batchTime, hasClients: test.hasClients}
			w.values = map[string]string{}
			w.ring.Store(ringtest.New(t, 1, 1))
			self := &member.Self{Name: "n1", Timeout: time.Minute, Distances: &distance.Table{Parallelism: distance.ParallelismOf(test.cpus)}}
			load := NewLoader(self, w, nil, 0).Start(t.Context(), nil)
			time.Sleep(time.Second) // In this simulated time, the load finds out whether there are clients.
			var want string
			for round := range rounds {
				value := strings.Repeat(fmt.Sprint(round), 300)
				want += value
				for key := range keys {
					if err := load.Add(Record{Key: fmt.Append(nil, key), Value: []byte(value)}); err != nil {
						t.Fatal(err)
					}
				}
			}
			if err := load.Close(); err != nil || w.mostInFlight != test.want {
				t.Errorf("%s: %d batches were in flight, want %d: %v", name, w.mostInFlight, test.want, err)
			}
			for key := range keys {
				if w.values[fmt.Sprint(key)] != want {
					t.Fatalf("%s: the records of key %d are missing or out of order", name, key)
				}
			}
		})
	}
}

func TestStreamsStayWithinTheLoadsMemory(t *testing.T) {
	t.Parallel()
	self := &member.Self{Distances: &distance.Table{Parallelism: distance.ParallelismOf(64)}}
	for _, test := range []struct {
		sizes        loadSizes
		owners, want int
	}{{diskLoad, 3, 4}, {diskLoad, 30, 2}, {diskLoad, 100, 1}, {usualLoad, 5, 2}, {leastLoad, 3, 1}} {
		load := &Load{loader: &Loader{self: self}, sizes: test.sizes}
		if got := load.streamsFor(test.owners); got != test.want {
			t.Errorf("with %+v, each of %d owners has %d streams, want %d", test.sizes, test.owners, got, test.want)
		}
	}
}
