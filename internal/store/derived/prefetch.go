package derived

import (
	"context"

	"github.com/thunderdb/thunderdb/kv"
)

// Use says what a caller will do with a key that it prefetches.
type Use uint8

// The caller will get or look up the entry, and needs either its value or only its version.
const (
	GetVersion Use = iota
	GetValue
	LookUpVersion // See [KeyIndex.Lookup].
	LookUpValue
	LookUpSize // Like LookUpVersion, but the value's size counts toward the caller's limit.
	Replace    // A writer needs the version that it replaces.
)

// NeedsValue reports whether the caller takes the entry's value.
func (u Use) NeedsValue() bool { return u == GetValue || u == LookUpValue }

// CountsValue reports whether the size of the entry's value counts toward the caller's limit.
func (u Use) CountsValue() bool { return u.NeedsValue() || u == LookUpSize }

// IsLookUp reports whether the caller will use [KeyIndex.Lookup].
func (u Use) IsLookUp() bool { return u == LookUpVersion || u == LookUpValue || u == LookUpSize }

// Prefetcher is a store whose disk serves many reads at once. It is safe for concurrent use.
type Prefetcher interface {
	// Prefetch reads the first of count keys into the store's caches, concurrently, unless lookups are fast anyway. It stops
	// when the values that the caller counts have about valueBytes. It returns for how many keys it need not be called
	// again, which is at least one. It affects only speed, and leaves all errors to the reads that follow. The keys are not
	// used after it returns.
	Prefetch(ctx context.Context, count, valueBytes int, key func(i int) ([]byte, Use)) (covered int)
}

// PrefetcherOf returns nil if a store cannot prefetch.
func PrefetcherOf(store kv.Store) Prefetcher {
	prefetcher, _ := IndexOf(store).(Prefetcher)
	return prefetcher
}
