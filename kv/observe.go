package kv

// Observable is a Store that reports how its values change, so that keys can be counted without a
// scan.
type Observable interface {
	// Observe makes o the store's only observer. No write may be in progress.
	Observe(o Observer)
}

// Observer follows the entries of a store that are not tombstones. Its methods are called
// concurrently and under the store's locks, so they must not call the store or keep the key.
type Observer interface {
	// Changed reports that an entry was added (delta 1), or that it was replaced, purged, evicted
	// or turned into a tombstone (delta -1).
	Changed(key []byte, version Version, expires int64, delta int)
	// Begin and End enclose the changes of a partition if a Scan could see them at another moment
	// than Changed is called. If committed is false, any of them may have been lost.
	Begin(partition int)
	End(partition int, committed bool)
}

// OverwriteObserver is an Observer that a store may spare the most frequent calls of Changed.
type OverwriteObserver interface {
	Observer
	// IgnoresOverwrite reports whether Changed may be omitted when a key's value, whose version is
	// old, is replaced by a newer value with the same expiry.
	IgnoresOverwrite(key []byte, old Version) bool
}
