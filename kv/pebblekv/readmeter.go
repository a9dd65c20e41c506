package pebblekv

import (
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
)

// readMeter counts the bytes that a store reads, apart from compactions.
type readMeter struct {
	// prompt counts the key and value bytes of all reads that paced does not count, including those served from
	// Pebble's caches.
	prompt byteCounter
	// paced counts throttled background reads, such as the scrub, summary verification and cache preloading.
	paced byteCounter
}

type byteCounter struct{ atomic.Int64 }

// finish closes an iterator, and counts the bytes that it has read, including replaced and deleted keys. The
// caller must have checked the iterator's error.
func (c *byteCounter) finish(it *pebble.Iterator) {
	stats := it.Stats().InternalStats
	c.Add(int64(stats.KeyBytes + stats.ValueBytes))
	_ = it.Close()
}

// BytesRead returns the counters of the store's readMeter, for the node's metrics.
func (s statistics) BytesRead() (prompt, paced int64) {
	return s.cfg.meter.prompt.Load(), s.cfg.meter.paced.Load()
}
