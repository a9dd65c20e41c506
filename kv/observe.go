package kv

// Observable is a Store that reports how its values change, so that keys can be counted without a
// scan.
type Observable interface {
	// Observe makes o the store's only observer. No write may be in progress.
	Observe(o Observer)
}

// Observer is notified of changes to a store's entries, other than tombstones. Its methods are called
// concurrently and under the store's locks, so they must not call the store or retain the key.
type Observer interface {
	// Changed reports that an entry was added (delta 1), or that it was replaced, purged, evicted
	// or turned into a tombstone (delta -1).
	Changed(key []byte, version Version, expires int64, delta int)
	// Begin and End bracket a group of changes to a partition. A store must call them if those changes can
	// become visible to Scan earlier or later than the calls to Changed. If committed is false, any of the
	// changes may have been lost.
	Begin(partition int)
	End(partition int, committed bool)
}

// OverwriteObserver is an Observer that lets a store skip Changed for plain overwrites, which are the most
// frequent changes.
type OverwriteObserver interface {
	Observer
	// IgnoresOverwrite reports whether Changed may be omitted when a key's value, whose version is
	// old, is replaced by a newer value with the same expiry.
	IgnoresOverwrite(key []byte, old Version) bool
}
