package pebblekv

import (
	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
)

// Pebble keeps a record of every table in memory, and opens each at startup. So tables grow with the store: those of the
// levels that only a large store has are larger. That must not make a lookup read more, which it does for each level:
//
//  1. The index of a large table is split into blocks of the size that the index of a small table has.
//  2. A filter is one block. If the filters of a level cannot stay in the cache, reading one costs more than the data
//     block that it saves. Tables with many keys then get a filter that matches everything.
const (
	// smallLevels is how many of the levels in use have small tables.
	smallLevels = 4
	// largeTableBytes is the size of the tables in the next level. It doubles in each of the last two. A compaction
	// reads about eight tables of the lowest level, which fits into maxReserve.
	largeTableBytes = 8 << 20
	// levelGrowth is about how many times larger each level is than the one above.
	levelGrowth = 10
	// uncachedFilterKeys is the most keys whose filter is worth reading from disk.
	uncachedFilterKeys = 8 << 10
)

// allowsLargeTables reports whether a disk of a total size has the full reserve.
func allowsLargeTables(total int64) bool { return total/reserveShare >= maxReserve }

// configureLevels sets the sizes of tables, indexes and filters, for a disk of a total size.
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

// levelFilter is the Bloom filter of a level. It applies rule 2.
type levelFilter struct {
	pebble.FilterPolicy
	memory  *cacheMemory
	divisor int64 // The level holds about 1/divisor of all entries.
}

func (f levelFilter) NewWriter(kind pebble.FilterType) pebble.FilterWriter {
	writer := f.FilterPolicy.NewWriter(kind)
	if bytes := f.memory.entries.Load() / f.divisor * filterBits / 8; bytes <= f.memory.blocks.MaxSize() {
		return writer
	}
	return &limitedFilter{FilterWriter: writer}
}

// limitedFilter writes a filter that matches everything if it gets more than uncachedFilterKeys.
type limitedFilter struct {
	pebble.FilterWriter
	keys int
}

// matchAll is a filter in Pebble's format, so every release reads it: a line whose bits are all set, one probe, one line.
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
