package kvtest

import (
	"context"
	"slices"
	"testing"

	"github.com/thunderdb/thunderdb/kv"
)

// testOccupied calls Occupied for all partitions and for subsets, in descending order. It checks an empty
// store, one with values and tombstones, and one in which a partition has been purged.
func (s *suite) testOccupied(t *testing.T) {
	store := s.opened(t)
	all := make([]int, s.Partitions)
	for p := range all {
		all[p] = s.Partitions - 1 - p
	}
	held := map[int]bool{}
	check := func(when string) {
		t.Helper()
		for _, asked := range [][]int{all, all[:len(all)/2], all[len(all)-1:], nil} {
			want := slices.DeleteFunc(slices.Clone(asked), func(p int) bool { return !held[p] })
			got, err := store.(kv.Surveyor).Occupied(context.Background(), asked)
			if err != nil || !slices.Equal(got, want) {
				t.Fatalf("%s, Occupied of %d partitions = %v, %v, want %v", when, len(asked), got, err, want)
			}
		}
	}
	check("empty")
	var entries []kv.Entry
	for i := range 8 {
		e := write(key(i), 1)
		if i%2 == 0 {
			e = deletion(key(i), 1)
		}
		entries = append(entries, e)
		held[kv.Partition(e.Key, s.Partitions)] = true
	}
	apply(t, store, entries...)
	check("with values and tombstones")
	if _, ok := store.(kv.Purger); !ok {
		return
	}
	gone := kv.Partition(entries[0].Key, s.Partitions)
	for i := range entries {
		if kv.Partition(entries[i].Key, s.Partitions) == gone {
			purge(t, store, refOf(&entries[i]))
		}
	}
	held[gone] = false
	check("after a purge")
}
