package watch

import (
	"iter"
	"maps"
	"slices"

	"github.com/thunderdb/thunderdb/internal/store/namespace"
)

// anyDB in a Scope stands for all databases of clients. Only a prefix can have it.
const anyDB namespace.ID = 255

// Scope is one key, or all keys with a prefix, in one database.
type Scope struct {
	DB     namespace.ID
	Key    string
	Prefix bool
}

func (s Scope) stored() string { return string(s.DB.Key([]byte(s.Key))) }

// index finds the scopes that contain a key with one lookup per distinct prefix length.
type index[V any] struct {
	scopes  map[Scope]V
	lengths map[int]int // the number of prefixes of each length
	sorted  []int       // the keys of lengths
}

func newIndex[V any]() index[V] { return index[V]{scopes: map[Scope]V{}, lengths: map[int]int{}} }

func (x *index[V]) add(s Scope, v V) {
	if _, known := x.scopes[s]; !known {
		x.count(s, 1)
	}
	x.scopes[s] = v
}

func (x *index[V]) remove(s Scope) {
	if _, known := x.scopes[s]; known {
		delete(x.scopes, s)
		x.count(s, -1)
	}
}

func (x *index[V]) count(s Scope, delta int) {
	if !s.Prefix {
		return
	}
	x.lengths[len(s.Key)] += delta
	if x.lengths[len(s.Key)] == 0 {
		delete(x.lengths, len(s.Key))
	}
	if len(x.sorted) != len(x.lengths) {
		x.sorted = slices.Sorted(maps.Keys(x.lengths))
	}
}

// match iterates over the values of the scopes that contain a stored key.
func (x *index[V]) match(stored []byte) iter.Seq[V] {
	return func(yield func(V) bool) {
		if namespace.Malformed(stored) {
			return
		}
		db, key := namespace.Split(stored)
		if v, ok := x.scopes[Scope{db, string(key), false}]; ok && !yield(v) {
			return
		}
		for _, n := range x.sorted {
			if n > len(key) {
				return
			}
			if v, ok := x.scopes[Scope{db, string(key[:n]), true}]; ok && !yield(v) {
				return
			}
			if v, ok := x.scopes[Scope{anyDB, string(key[:n]), true}]; ok && db != namespace.Internal && !yield(v) {
				return
			}
		}
	}
}

func (x *index[V]) contains(stored []byte) bool {
	for range x.match(stored) {
		return true
	}
	return false
}
