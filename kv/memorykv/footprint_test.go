package memorykv

import (
	"fmt"
	"testing"

	"github.com/thunderdb/thunderdb/kv"
)

func TestFootprintMatchesTheMemoryUsed(t *testing.T) {
	t.Parallel()
	held := []int{0, 1, 2, 3}
	m, err := New(Options{Partitions: len(held), MaxBytes: 64 << 20})
	if err != nil {
		t.Fatal(err)
	}
	version := kv.Version{Time: 1, Node: 1}
	large := kv.Entry{Key: []byte("large"), Value: make([]byte, 1<<20), Version: version}
	entries := []kv.Entry{large}
	for i := range 10000 {
		entries = append(entries, kv.Entry{Key: fmt.Append(nil, i), Value: make([]byte, 100), Version: version})
	}
	if err := m.Apply(t.Context(), entries, nil); err != nil {
		t.Fatal(err)
	}
	got, err := m.Footprint(t.Context(), held)
	if err != nil {
		t.Fatal(err)
	}
	var total int64
	for p, size := range got.Partitions {
		total += size
		if hasLarge := p == kv.Partition(large.Key, len(held)); hasLarge != (size > 1<<20) {
			t.Errorf("partition %d takes %d bytes; it has the large value: %t", p, size, hasLarge)
		}
	}
	if used := m.Resident(); total > used || total < used*9/10 {
		t.Errorf("the partitions take %d bytes, and the store %d", total, used)
	}
}
