// Package ability names the optional methods of the built-in stores that package kv does not describe. Each store
// asserts its abilities at compile time, so that a renamed method cannot silently turn one off.
package ability

import "github.com/thunderdb/thunderdb/kv"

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
