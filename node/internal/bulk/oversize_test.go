package bulk

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/distance"
	"github.com/thunderdb/thunderdb/node/internal/member"
	"github.com/thunderdb/thunderdb/test/testkit/ringtest"
)

// startOn starts a load with the parallelism of some CPUs.
func startOn(ctx context.Context, t *testing.T, cpus int, w Writer) *Load {
	self := &member.Self{Name: "n1", Timeout: time.Minute, Distances: &distance.Table{Parallelism: distance.ParallelismOf(cpus)}}
	return NewLoader(self, w, nil, 0).Start(ctx, func(f Failure) { t.Errorf("line %d: %v", f.Line, f.Err) })
}

// gatedWriter stores nothing until open is closed. It keeps no values.
type gatedWriter struct {
	fakeWriter
	open chan struct{}
}

func (w *gatedWriter) WriteBatch(ctx context.Context, _ []kv.Op, _ []kv.Result) error {
	select {
	case <-w.open:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func newGatedWriter(t *testing.T) *gatedWriter {
	w := &gatedWriter{open: make(chan struct{})}
	w.ring.Store(ringtest.New(t, 1, 1))
	return w
}

// keysByStream returns a key for each of an owner's four streams.
func keysByStream(w *fakeWriter) (keys [4][]byte) {
	for i := range 1000 {
		key := fmt.Append(nil, i)
		keys[w.ring.Load().Partition(key)%len(keys)] = key
	}
	return keys
}

func TestMoreCPUsHoldNoMoreLargeRecords(t *testing.T) {
	t.Parallel()
	const records = 12
	for size, want := range map[int]int64{1500 << 10: 5, 3 << 20: 2, 16 << 20: 2} { // The owner's share is 8 MiB.
		value := make([]byte, size)
		for _, cpus := range []int{8, 16, 64} {
			synctest.Test(t, func(t *testing.T) {
				w := newGatedWriter(t)
				keys := keysByStream(&w.fakeWriter)
				load := startOn(t.Context(), t, cpus, w)
				var held atomic.Int64
				added := make(chan struct{})
				go func() {
					defer close(added)
					for i := range records {
						if err := load.Add(Record{Key: keys[i%len(keys)], Value: value}); err != nil {
							t.Error(err)
						}
						held.Add(1)
					}
				}()
				synctest.Wait()
				if got := held.Load(); got < 2 || got > want {
					t.Errorf("on %d CPUs, the load holds %d records of %d bytes, want 2 to %d", cpus, got, size, want)
				}
				close(w.open)
				<-added
				if err := load.Close(); err != nil || load.Stored() != records {
					t.Errorf("stored %d records, want %d: %v", load.Stored(), records, err)
				}
			})
		}
	}
}

// Both large records wait behind a busy worker when the third arrives, and the flusher cannot run during Add.
func TestLargeRecordsInUnsentWindowsDoNotBlockTheNext(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := &pacedWriter{batchTime: time.Millisecond}
		w.values = map[string]string{}
		w.ring.Store(ringtest.New(t, 1, 1))
		keys := keysByStream(&w.fakeWriter)
		load := startOn(t.Context(), t, 64, w)
		large := strings.Repeat("L", 4<<20)
		for _, key := range keys[:3] {
			for _, value := range []string{"a", large} {
				if err := load.Add(Record{Key: key, Value: []byte(value)}); err != nil {
					t.Fatal(err)
				}
			}
		}
		if err := load.Close(); err != nil {
			t.Fatal(err)
		}
		for _, key := range keys[:3] {
			if w.values[string(key)] != "a"+large {
				t.Errorf("the records of key %s are missing or out of order", key)
			}
		}
	})
}

func TestSmallRecordsPassLargeOnesThatWait(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newGatedWriter(t)
		keys := keysByStream(&w.fakeWriter)
		load := startOn(t.Context(), t, 64, w)
		began := time.Now()
		for i, size := range []int{4 << 20, 4 << 20, 10, 10, 10, 10} {
			if err := load.Add(Record{Key: keys[i%len(keys)], Value: make([]byte, size)}); err != nil {
				t.Fatal(err)
			}
		}
		if waited := time.Since(began); waited > 0 {
			t.Errorf("the records waited for %v, want them to fit into their windows", waited)
		}
		close(w.open)
		if err := load.Close(); err != nil {
			t.Fatal(err)
		}
	})
}

func TestSmallBatchesOfLargeRecordsCountAsLarge(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := &pacedWriter{batchTime: time.Millisecond, hasClients: true}
		w.values = map[string]string{}
		w.ring.Store(ringtest.New(t, 1, 1))
		keys := keysByStream(&w.fakeWriter)
		load := startOn(t.Context(), t, 64, w)
		value := make([]byte, batchBytes)
		for i := range 40 {
			if err := load.Add(Record{Key: keys[i%len(keys)], Value: value}); err != nil {
				t.Fatal(err)
			}
		}
		if err := load.Close(); err != nil || w.mostInFlight != 2 {
			t.Errorf("%d batches were in flight, want 2: %v", w.mostInFlight, err)
		}
	})
}
