package top

import (
	"cmp"
	"slices"
	"sort"
	"sync"

	"github.com/thunderdb/thunderdb/kv"
)

// rankedKeys is twice the longest list that clients can ask for, because some keys will be gone by then.
const rankedKeys = 200

// candidate is a stored key with the size that it had when it was last seen.
type candidate struct {
	key     string
	size    int64
	version kv.Version // only of a recent write
}

// compareCandidates puts the largest first, and breaks ties so that lists are stable.
func compareCandidates(a, b candidate) int {
	return cmp.Or(cmp.Compare(b.size, a.size), cmp.Compare(a.key, b.key), b.version.Compare(a.version))
}

// insertBySize inserts an item into a list that is sorted by descending size, after those of the same size.
func insertBySize[T any](list []T, item T, size func(T) int64) []T {
	return slices.Insert(list, sort.Search(len(list), func(i int) bool { return size(list[i]) < size(item) }), item)
}

// ranking keeps the largest keys that it is offered. It is safe for concurrent use.
type ranking struct {
	mu   sync.Mutex
	keys []candidate // by descending size
}

func (r *ranking) offer(key []byte, size int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.keys) == rankedKeys && size <= r.keys[rankedKeys-1].size {
		return
	}
	r.keys = slices.DeleteFunc(r.keys, func(c candidate) bool { return c.key == string(key) })
	r.keys = insertBySize(r.keys, candidate{key: string(key), size: size}, func(c candidate) int64 { return c.size })
	r.keys = r.keys[:min(len(r.keys), rankedKeys)]
}

func (r *ranking) remove(key string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.keys = slices.DeleteFunc(r.keys, func(c candidate) bool { return c.key == key })
}

func (r *ranking) all() []candidate {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.keys)
}
