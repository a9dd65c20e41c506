package pebblekv

import (
	"crypto/rand"
	"fmt"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/thunderdb/thunderdb/kv"
)

// Two partitions have as many bytes of values, but only those of one can be compressed.
func TestFootprintShowsCompressionAndOmitsGarbage(t *testing.T) {
	t.Parallel()
	s, err := Open("store", Options{Partitions: 2, FS: vfs.NewMem()})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	sizesAfter := func(entries []kv.Entry) []int64 {
		t.Helper()
		if err := s.Apply(t.Context(), entries, nil); err != nil {
			t.Fatal(err)
		}
		got, err := s.Footprint(t.Context(), []int{0, 1})
		if err != nil {
			t.Fatal(err)
		}
		return got.Partitions
	}
	var values, tombstones []kv.Entry
	var random int64
	for i := range 400 {
		e := kv.Entry{Key: fmt.Append(nil, i), Value: make([]byte, 4000), Version: kv.Version{Time: 1, Node: 1}}
		if kv.Partition(e.Key, 2) == 0 {
			_, _ = rand.Read(e.Value)
			random += int64(len(e.Value))
		}
		values = append(values, e)
		tombstones = append(tombstones, kv.Entry{Key: e.Key, Deleted: true, Version: kv.Version{Time: 2, Node: 1}})
	}
	sizesAfter(values)
	if err := s.now.Load().engine.flushMemTables(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got := sizesAfter(nil); got[0] < random || got[0] > random*11/10 || got[1] > random/5 {
		t.Errorf("sizes = %v, want about %d and far less", got, random)
	}
	// The tombstones are not flushed, so the tables keep the values.
	if got := sizesAfter(tombstones); got[0]+got[1] > random/20 {
		t.Errorf("sizes after deleting all keys = %v", got)
	}
}
