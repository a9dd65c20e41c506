// Package ability names the optional methods of the built-in stores that package kv does not describe. Each store
// asserts its abilities at compile time, so that a renamed method cannot silently turn one off.
package ability

import (
	"context"

	"github.com/thunderdb/thunderdb/kv"
)

// ValueLimiter is a store that cannot hold values of every size.
type ValueLimiter interface {
	// MaxValue returns the size of the largest value, in bytes.
	MaxValue() int
}

// FullChecker is a store that knows more about its refusals than [kv.Bounded] tells.
type FullChecker interface {
	// Full returns kv.ErrFull with the reason if the store has no space for new values.
	Full() error
}

// CachedGetter is a store that can read some entries without waiting for its disk. A coordinator
// reads those on its own goroutine, which is much cheaper than guarding against a stall.
type CachedGetter interface {
	GetCached(key, dst []byte) (kv.Entry, bool)
	// GetCachedVersion returns an entry without its value.
	GetCachedVersion(key []byte) (kv.Entry, bool)
}

// Dropper removes the partitions of a store without reading them.
type Dropper interface {
	// DropPartitions removes the entries of those partitions for which it is cheaper than [kv.Purger], and leaves the
	// others. It is as durable as a purge, and does not affect later writes, whatever their versions. A [kv.Observer]
	// may only learn that a partition has changed. It is safe for concurrent use, and can be repeated after an error.
	DropPartitions(ctx context.Context, partitions []int) error
}

// ClaimKeeper is a store that has a cheaper way to keep the claims of transactions, which needs feature.QuickWrites.
type ClaimKeeper interface {
	// LetClaimsWait turns that way on for good. Releases without the feature refuse the store from then on. It is safe for
	// concurrent use, can be repeated after an error, and costs nothing once it has succeeded.
	LetClaimsWait() error
}
