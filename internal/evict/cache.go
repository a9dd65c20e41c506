package evict

import (
	"context"

	"github.com/thunderdb/thunderdb/kv"
)

// Cache controls eviction in a store. It is safe for concurrent use.
//
// The store's Apply rejects an entry whose key is absent and whose version is not above the floor.
// It then reports the floor as both Held and Was, as if it held a newer version.
type Cache interface {
	Policy() Policy
	// Enable lets the store evict. Until then, and after Enable(nil), a full store rejects writes.
	Enable(owner *Owner)
	// Scope returns the policy's scope while eviction is enabled, and otherwise NoKeys.
	Scope() Scope
	// Evicted returns the number of live keys evicted to free memory.
	Evicted() int64
	// CountEviction adds to Evicted a key that was deleted to free memory.
	CountEviction()
	// Coldness ranks a key for eviction at a Unix millisecond. The highest goes first.
	Coldness(key []byte, now int64) (coldness float64, evictable bool)
	// Touch records an access to a key.
	Touch(key []byte)

	// Floor returns a key's floor; see [Floor].
	Floor(key []byte) kv.Version
	// RaiseFloor raises a key's floor. Floors never fall.
	RaiseFloor(key []byte, time uint64)
	HighestFloor() uint64
	Floors(partition int) Floors
	RaiseFloors(partition int, to *Floors)
	// Admit is the store's Apply without the floors.
	Admit(ctx context.Context, entries []kv.Entry, done []kv.Applied) error
}

// Owner is what a store needs from its node in order to evict.
type Owner struct {
	// Now returns the time for expiry, in Unix milliseconds.
	Now func() int64
	// Removed is called for each evicted entry, without its value and content type. It must not call the
	// store or keep the key.
	Removed func(partition int, e kv.Entry)
}

// CacheSource is a store that may have an eviction policy. A wrapper of a store must forward its method.
type CacheSource interface {
	// Cache returns nil if the store has no policy.
	Cache() Cache
}

// CacheOf returns a store's Cache, or nil if it has no eviction policy.
func CacheOf(store kv.Store) Cache {
	if s, ok := store.(CacheSource); ok {
		return s.Cache()
	}
	return nil
}
