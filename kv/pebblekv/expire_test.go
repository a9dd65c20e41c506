package pebblekv

import (
	"context"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/thunderdb/thunderdb/kv"
)

// Repair writes entries that have already expired. If a sweep in progress misses them, they must not be skipped
// forever.
func TestNextSweepFindsExpiredEntriesWrittenDuringASweep(t *testing.T) {
	t.Parallel()
	s := mustOpen(t, crashConfig(vfs.NewMem()))
	defer s.Close()
	write := func(key string, time int) {
		t.Helper()
		e := kv.Entry{Key: []byte(key), Version: version(time), Expires: 1000}
		if err := s.Apply(context.Background(), []kv.Entry{e}, nil); err != nil {
			t.Fatal(err)
		}
	}
	keys := []string{"a", "b", "c", "d"}
	for _, key := range keys {
		write(key, 1)
	}
	e := s.now.Load().engine
	due, err := e.due(testNow, 100)
	if err != nil || len(due) != len(keys) {
		t.Fatalf("due = %d keys, %v; want %d", len(due), err, len(keys))
	}
	if _, err := e.sweepKeys(t.Context(), due, testNow, true); err != nil {
		t.Fatal(err)
	}
	for _, key := range keys {
		write(key, 2)
	}
	e.sweep.end(due[len(due)-1])
	if st := s.Stats(testNow); st.Keys != 0 || st.Entries != int64(len(keys)) {
		t.Errorf("Stats = %+v; want %d entries and no live keys", st, len(keys))
	}
	if n, err := s.Expire(context.Background(), testNow, 100); n != len(keys) || err != nil {
		t.Errorf("the next sweep makes %d tombstones, %v, want %d", n, err, len(keys))
	}
}
