package bulk

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/distance"
	"github.com/thunderdb/thunderdb/node/internal/member"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/ring"
	"github.com/thunderdb/thunderdb/test/testkit/ringtest"
)

// fakeWriter accepts every write, and logs the values of each key.
type fakeWriter struct {
	ring   atomic.Pointer[ring.Ring]
	mu     sync.Mutex // guards values
	values map[string]string
}

func (w *fakeWriter) Ring() (*ring.Ring, error) { return w.ring.Load(), nil }

func (w *fakeWriter) WriteBatch(_ context.Context, ops []kv.Op, _ []kv.Result) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, op := range ops {
		w.values[string(op.Key)] += string(op.Value)
	}
	return nil
}

func (*fakeWriter) NotifyStored(*kv.Op) {}

func (*fakeWriter) Reading() uint64 { return 0 }

func (*fakeWriter) MajorityUp([]byte) bool { return true }

func (*fakeWriter) PromiseFloor(context.Context) uint64 { return 0 }

func (*fakeWriter) DoAll(_ context.Context, ops []kv.Op) []kv.Result {
	return make([]kv.Result, len(ops))
}

func (*fakeWriter) ClientCounters(context.Context) map[string]func() (int64, error) { return nil }

func start(t *testing.T, report func(Failure)) (*Load, *fakeWriter) {
	t.Helper()
	w := &fakeWriter{values: map[string]string{}}
	w.ring.Store(ringtest.New(t, 1, 1))
	return NewLoader(&member.Self{Name: "n1", Timeout: time.Minute, Distances: distance.NewTable(0)}, w, nil, 0).Start(t.Context(), report), w
}

func TestRecordsOfAKeyStayInOrderAcrossRings(t *testing.T) {
	t.Parallel()
	load, w := start(t, func(f Failure) { t.Error(f.Err) })
	const keys = 50
	for i, r := range []*ring.Ring{ringtest.New(t, 2, 1, 2), ringtest.New(t, 3, 1, 2, 3), ringtest.New(t, 4, 3)} {
		w.ring.Store(r)
		for key := range keys {
			if err := load.Add(Record{Key: fmt.Append(nil, key), Value: fmt.Append(nil, i)}); err != nil {
				t.Fatal(err)
			}
		}
	}
	if err := load.Close(); err != nil || load.Stored() != 3*keys {
		t.Fatalf("stored %d records: %v", load.Stored(), err)
	}
	for key, values := range w.values {
		if values != "012" {
			t.Errorf("key %s got the values %s", key, values)
		}
	}
}

// After a long pause of the process, the client may have given up and stored the records again.
func TestLoadStopsAfterAPause(t *testing.T) {
	t.Parallel()
	var failed Failure
	load, _ := start(t, func(f Failure) { failed = f })
	if err := load.Add(Record{Line: 1, Key: []byte("k"), Value: []byte("v")}); err != nil {
		t.Fatal(err)
	}
	load.mu.Lock() // so that the record waits
	load.pause.beat(time.Now().Add(-2 * longPause))
	paused := load.pause.paused()
	load.mu.Unlock()
	if err := load.Add(Record{Line: 2, Key: []byte("l")}); !paused || !errors.Is(err, peer.ErrLate) {
		t.Errorf("a record was accepted after a pause: %v", err)
	}
	if err := load.Close(); err != nil {
		t.Fatal(err)
	}
	stored, failures := load.Stored(), load.Failed()
	if stored+failures != 1 || failures == 1 && (failed.Line != 1 || !errors.Is(failed.Err, peer.ErrLate)) {
		t.Errorf("%d were stored, %d failed: %+v", stored, failures, failed)
	}
}

// Slow last records must not look like a pause.
func TestHeartbeatsContinueUntilAllIsStored(t *testing.T) {
	t.Parallel()
	load, _ := start(t, func(f Failure) { t.Error(f.Err) })
	stop, stored := load.stop, int64(0)
	load.stop = func() {
		stored = load.Stored()
		stop()
	}
	if err := errors.Join(load.Add(Record{Key: []byte("k")}), load.Close()); err != nil || stored != 1 {
		t.Errorf("the heartbeats stopped with %d records stored: %v", stored, err)
	}
}
