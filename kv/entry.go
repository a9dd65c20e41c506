package kv

import "github.com/cespare/xxhash/v2"

// DefaultPartitions is the number of partitions that keys are hashed to, unless the cluster was bootstrapped
// with another number.
const DefaultPartitions = 4096

// Partition returns the partition that key belongs to if there are count partitions. It is the key's xxhash64
// modulo count.
func Partition(key []byte, count int) int {
	return int(xxhash.Sum64(key) % uint64(count))
}

// Entry is the stored state of one key: its value or a tombstone, with a version and metadata.
type Entry struct {
	Key   []byte
	Value []byte // empty in a tombstone
	// Version identifies the write that created this entry, and orders it among the key's other writes.
	Version Version
	// Expires is the time, in Unix milliseconds, from which the entry counts as absent. 0 means never. A
	// tombstone that replaced an expired entry keeps this field, while one written by a delete has 0.
	Expires int64
	// ContentType is the media type that the value was stored with.
	ContentType string
	// Deleted marks a tombstone, an entry which records that the key has no value as of Version.
	Deleted bool
}

// Live reports whether the entry has a value at now, in Unix milliseconds:
// it is neither a tombstone nor expired.
func (e *Entry) Live(now int64) bool {
	return !e.Deleted && (e.Expires == 0 || now < e.Expires)
}

// Expired reports whether the entry has expired at now, in Unix milliseconds. It is always true for a
// tombstone that replaced an expired entry.
func (e *Entry) Expired(now int64) bool {
	return e.Expires != 0 && (e.Deleted || now >= e.Expires)
}

// Supersedes reports whether e must replace old, an entry of the same key. The newer version wins.
//
// If the versions are equal, a value wins over a tombstone. Such a tombstone comes from a node that expired the
// value by its own clock. That clock may be wrong, so the tombstone must not erase the value on other nodes.
func (e *Entry) Supersedes(old *Entry) bool {
	if c := e.Version.Compare(old.Version); c != 0 {
		return c > 0
	}
	return !e.Deleted && old.Deleted
}
