package pebblekv

import "github.com/thunderdb/thunderdb/kv"

// The cache cannot find the keys of a partition, and clearing it for every dropped partition would keep it cold during a
// rebalance. So it ignores the entries of those partitions, and is cleared only when one of them is used again.

// stalePartitions says for each partition whether its cached entries must be ignored. It is never modified.
type stalePartitions []bool

// invalidate makes the cache ignore the given partitions. all is the store's partition count. All keys must be
// locked.
func (c *entryCache) invalidate(partitions []int, all int) {
	stale := make(stalePartitions, all)
	if before := c.stale.Load(); before != nil {
		copy(stale, *before)
	}
	for _, p := range partitions {
		stale[p] = true
	}
	c.stale.Store(&stale)
}

// isStale reports whether the cached entries of key's partition must be ignored. Call it before looking up the
// key, because revalidate may run concurrently.
func (c *entryCache) isStale(key []byte) bool {
	stale := c.stale.Load()
	return stale != nil && (*stale)[kv.Partition(key, len(*stale))]
}

// revalidate clears the whole cache if key's partition is stale, so that the key can be cached again. The
// caller must hold the key's lock, which keeps invalidate from running.
func (c *entryCache) revalidate(key []byte) {
	if c.isStale(key) {
		c.clear()
		c.stale.Store(nil)
	}
}
