package memorykv

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/thunderdb/thunderdb/internal/evict"
	"github.com/thunderdb/thunderdb/internal/store/claim"
)

const (
	// maxInterned is the maximum number of values in an interner, so that an ID fits in a byte. Further
	// values are stored inline in their records, so clients that invent content types cannot grow the
	// dictionary without bound.
	maxInterned = 256
	// maxInternedType is the length, in bytes, of the longest content type that is interned.
	maxInternedType = 128
)

// dictionary interns the content types and node IDs that many records share, so that a record needs only one
// byte for each.
type dictionary struct {
	types interner[string]
	nodes interner[uint64] // values of Version.Node

	evictable evict.Scope // selects the entries whose records carry access statistics for eviction
}

// typeID interns a content type and returns its ID. ok is false if the type must be stored inline instead.
func (d *dictionary) typeID(name string) (id byte, ok bool) {
	if len(name) > maxInternedType || claim.Unique(name) {
		return 0, false
	}
	if id, ok = d.types.lookup(name); ok {
		return id, true
	}
	// Clone the string, because it may be a substring that would keep a large buffer alive.
	return d.types.add(strings.Clone(name))
}

func (d *dictionary) nodeID(node uint64) (id byte, ok bool) {
	if id, ok = d.nodes.lookup(node); ok {
		return id, true
	}
	return d.nodes.add(node)
}

// interner assigns one-byte IDs to up to maxInterned values. The zero value of T has ID 0. IDs never change,
// and readers take no lock.
type interner[T comparable] struct {
	mu  sync.Mutex // serializes add
	now atomic.Pointer[interned[T]]
}

// interned is one immutable state of an interner.
type interned[T comparable] struct {
	ids    map[T]byte
	values []T
}

func (in *interner[T]) lookup(v T) (byte, bool) {
	var zero T
	if v == zero {
		return 0, true
	}
	state := in.now.Load()
	if state == nil {
		return 0, false
	}
	// Most stores have only a few nodes and content types, and a linear search of those is faster than the map.
	const few = 8
	if id := slices.Index(state.values[:min(few, len(state.values))], v); id > 0 {
		return byte(id), true
	}
	id, ok := state.ids[v]
	return id, ok
}

// value returns the value with the given ID, which must come from lookup or add.
func (in *interner[T]) value(id byte) T {
	if id == 0 {
		var zero T
		return zero
	}
	return in.now.Load().values[id]
}

// add returns the ID of v, and assigns one if needed. It returns false if all IDs are taken.
func (in *interner[T]) add(v T) (byte, bool) {
	in.mu.Lock()
	defer in.mu.Unlock()
	old := in.now.Load()
	if old == nil {
		old = &interned[T]{ids: map[T]byte{}, values: make([]T, 1)}
	}
	if id, ok := old.ids[v]; ok {
		return id, true
	}
	if len(old.values) == maxInterned {
		return 0, false
	}
	id := byte(len(old.values))
	next := &interned[T]{ids: maps.Clone(old.ids), values: append(old.values[:id:id], v)}
	next.ids[v] = id
	in.now.Store(next)
	return id, true
}
