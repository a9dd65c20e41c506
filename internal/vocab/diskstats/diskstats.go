// Package diskstats defines what a disk store reports about its caches and compactions.
package diskstats

// Report describes a disk store. Its counters restart when the store reopens its database.
type Report struct {
	// EntryHits counts the lookups of a key, by reads and writes, that the entry cache has answered. EntryMisses
	// counts those that went on to the memtables and the block cache.
	EntryHits, EntryMisses int64
	// BlockMissBytes is what those lookups have read from files. It omits scans and compactions, which read
	// files even if all data that is in use fits the cache.
	BlockMissBytes int64
	// CompactionDebt estimates the bytes that compactions must rewrite to catch up.
	CompactionDebt int64
	// ReadAmplification is the most tables that a lookup searches.
	ReadAmplification int
}
