package replica

import (
	"errors"
	"testing"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/kv/memorykv"
	"github.com/thunderdb/thunderdb/node/internal/clock"
	"github.com/thunderdb/thunderdb/node/topology"
)

// A whole flush can pass between an eviction floor's rejection of an entry and its readmission.
func TestReadmitIgnoresFlushedEntries(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	store, err := memorykv.New(memorykv.Options{Partitions: 8, MaxBytes: 64 << 20, Eviction: "volatile-lru"})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	hlc := kv.NewClock(nil)
	wall, err := clock.New(ctx, "n1", hlc, nil)
	if err != nil {
		t.Fatal(err)
	}
	r, err := New(ctx, Config{Name: "n1", Store: store, Ring: new(topology.Keeper), HLC: hlc, Clock: wall, Partitions: 8})
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(r.TakeFlushes(ctx, FlushTimes{5}), r.completeFlush(ctx)); err != nil {
		t.Fatal(err)
	}
	if err := r.Readmit([]kv.Entry{{Key: []byte("before"), Version: at(4)}, {Key: []byte("after"), Version: at(6)}}); err != nil {
		t.Fatal(err)
	}
	for key, want := range map[string]error{"before": kv.ErrNotFound, "after": nil} {
		if _, err := store.Get(ctx, []byte(key), nil); !errors.Is(err, want) {
			t.Errorf("reading the key from %s the flush returns %v, want %v", key, err, want)
		}
	}
}
