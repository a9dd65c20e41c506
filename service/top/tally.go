package top

import (
	"cmp"
	"maps"
	"slices"
)

// A tally is full at maxBytes, counting itemBytes for each item beside its key.
const maxBytes, itemBytes = 256 << 10, 256

// tally sums weights by key in bounded memory. When it is full it drops the lighter half of its items, so a
// weight may be too low, but a key with a large share of the total stays. The zero value is empty.
type tally[K comparable, V any] struct {
	items map[K]*item[V]
	bytes int
}

type item[V any] struct {
	value  V
	weight int64
	bytes  int
}

// add adds weight to a key of that many bytes, and returns its value for the caller to update.
func (t *tally[K, V]) add(key K, bytes int, weight int64) *V {
	it := t.items[key]
	if it == nil {
		if t.items == nil {
			t.items = map[K]*item[V]{}
		}
		if t.bytes >= maxBytes {
			t.shrink()
		}
		it = &item[V]{bytes: itemBytes + bytes}
		t.items[key] = it
		t.bytes += it.bytes
	}
	it.weight += weight
	return &it.value
}

func (t *tally[K, V]) shrink() {
	type weighted struct {
		key    K
		weight int64
	}
	all := make([]weighted, 0, len(t.items))
	for key, it := range t.items {
		all = append(all, weighted{key, it.weight})
	}
	slices.SortFunc(all, func(a, b weighted) int { return cmp.Compare(a.weight, b.weight) })
	for i := 0; t.bytes > maxBytes/2; i++ {
		t.bytes -= t.items[all[i].key].bytes
		delete(t.items, all[i].key)
	}
}

// weights returns the summed weights of some tallies.
func weights[K comparable, V any](tallies ...tally[K, V]) map[K]int64 {
	sums := map[K]int64{}
	for _, t := range tallies {
		for key, it := range t.items {
			sums[key] += it.weight
		}
	}
	return sums
}

// heaviest returns up to limit keys, the heaviest first.
func heaviest[K comparable](sums map[K]int64, limit int) []K {
	keys := slices.SortedFunc(maps.Keys(sums), func(a, b K) int { return cmp.Compare(sums[b], sums[a]) })
	return keys[:min(limit, len(keys))]
}
