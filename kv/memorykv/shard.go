package memorykv

import (
	"sync"
	"unsafe"
)

const shardBytes = int(unsafe.Sizeof(shard{}))

// counts is a number of keys and the total size of those keys and their values.
type counts struct{ keys, bytes int64 }

func (c *counts) add(d counts) {
	c.keys += d.keys
	c.bytes += d.bytes
}

func (c *counts) sub(d counts) {
	c.keys -= d.keys
	c.bytes -= d.bytes
}

// shard is a group of partitions that share a lock and an arena. Partition p belongs to shard p %
// len(Store.shards).
type shard struct {
	mu     sync.RWMutex // guards all below
	closed bool
	tables []table // partition p has the table at index p / len(Store.shards)
	arena  arena
	// expiring counts, for each table, the live records that have an expiry. It is kept outside the table
	// struct so that more tables fit in the CPU cache.
	expiring []uint32
	lasting  counts // live entries that have no expiry
	entries  int64  // all entries, including expired ones and tombstones
	excess   int64  // bytes by which the batch that holds the lock may exceed the memory limit
	_        [64]byte
}
