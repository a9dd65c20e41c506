package pebblekv

import (
	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
)

// Pebble keeps a record of every SSTable in memory, and opens each at startup. To limit their number, the deep
// levels that only a large store uses have larger tables. A lookup reads from every level, so two rules keep
// larger tables from making it read more:
//
//  1. The index of a large table is split into blocks, each as large as the whole index of a small table.
//  2. A filter is one block. If the filters of a level cannot stay in the cache, reading one costs more than the data
//     block that it saves. Tables with many keys then get a filter that matches everything.
const (
	// smallLevels is how many of the levels in use have small tables.
	smallLevels = 4
	// largeTableBytes is the table size in the first level after the small ones. It doubles in each of the last
	// two levels. A compaction reads about eight tables of the lowest level, which fits into maxReserve.
	largeTableBytes = 8 << 20
	// levelGrowth is about how many times larger each level is than the one above.
	levelGrowth = 10
	// uncachedFilterKeys is the maximum number of keys for which a Bloom filter is worth reading from disk.
	uncachedFilterKeys = 8 << 10
)

// allowsLargeTables reports whether a disk of total bytes reserves enough space to compact large tables.
func allowsLargeTables(total int64) bool { return total/reserveShare >= maxReserve }

// configureLevels sets each level's table size, index block size and filter. total is the disk's size in bytes.
func (c *config) configureLevels(opts *pebble.Options, memory *cacheMemory, total int64) {
	small := c.memTableBytes(total) / 4
	// Unlike Levels, TargetFileSizes counts only the levels in use.
	for i := range opts.TargetFileSizes {
		opts.TargetFileSizes[i] = small
		if allowsLargeTables(total) && i >= smallLevels {
			opts.TargetFileSizes[i] = max(small, min(4*small, largeTableBytes)<<(i-smallLevels))
		}
	}
	divisor := int64(1)
	for i := len(opts.Levels) - 1; i >= 0; i-- {
		opts.Levels[i].FilterPolicy = levelFilter{FilterPolicy: bloom.FilterPolicy(filterBits), memory: memory, divisor: divisor}
		opts.Levels[i].IndexBlockSize = 256 << 10
		if allowsLargeTables(total) {
			opts.Levels[i].IndexBlockSize = int(max(4<<10, small/dataPerIndex))
		}
		divisor *= levelGrowth
	}
}

// levelFilter is a level's Bloom filter policy. It disables the filters of large tables if the level's filters
// would not fit in the cache (rule 2).
type levelFilter struct {
	pebble.FilterPolicy
	memory  *cacheMemory
	divisor int64 // The level holds about 1/divisor of all entries.
}

func (f levelFilter) NewWriter(kind pebble.FilterType) pebble.FilterWriter {
	writer := f.FilterPolicy.NewWriter(kind)
	if bytes := f.memory.entries.Load() / f.divisor * filterBits / 8; bytes <= f.memory.size {
		return writer
	}
	return &limitedFilter{FilterWriter: writer}
}

// limitedFilter writes a filter that matches everything if it gets more than uncachedFilterKeys.
type limitedFilter struct {
	pebble.FilterWriter
	keys int
}

// matchAll is a Bloom filter that matches every key. It is in Pebble's format, so every release can read it:
// one byte with all bits set, then the number of probes (1) and the number of cache lines (1).
const matchAll = "\xff" + "\x01" + "\x01\x00\x00\x00"

func (f *limitedFilter) AddKey(key []byte) {
	f.keys++
	if f.keys <= uncachedFilterKeys {
		f.FilterWriter.AddKey(key)
	}
}

func (f *limitedFilter) Finish(dst []byte) []byte {
	filter := f.FilterWriter.Finish(dst)
	if f.keys > uncachedFilterKeys {
		filter = append(filter[:len(dst)], matchAll...)
	}
	f.keys = 0
	return filter
}
