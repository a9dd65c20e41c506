package pebblekv

import (
	"context"
	"sync/atomic"

	"github.com/thunderdb/thunderdb/internal/vocab/diskstats"
)

// getCategory is the name under which Pebble counts the blocks that DB.Get reads.
const getCategory = "pebble-get"

// lookupCounts counts an engine's lookups of single keys.
type lookupCounts struct {
	// A miss counts when Pebble is asked, because one read may try the entry cache several times.
	hits, misses atomic.Int64
	// finderMissBytes is what finders have read from files.
	finderMissBytes atomic.Int64
	// prefetched counts the entries that were cached only for a lookup that is yet to come.
	prefetched atomic.Int64
}

// countHit counts a lookup that the entry cache has answered. It is a miss if the entry had to be prefetched.
func (l *lookupCounts) countHit() {
	for pending := l.prefetched.Load(); pending > 0; pending = l.prefetched.Load() {
		if l.prefetched.CompareAndSwap(pending, pending-1) {
			l.misses.Add(1)
			return
		}
	}
	l.hits.Add(1)
}

// statistics provides the figures for the node's metrics.
type statistics struct{ *Store }

// DiskStats implements [diskstats.Source].
func (s statistics) DiskStats() (report diskstats.Report, err error) {
	err = s.useBesideClaims(context.Background(), func(e *engine) error {
		report = e.diskStats()
		return nil
	})
	return report, err
}

func (e *engine) diskStats() diskstats.Report {
	m := e.db.Metrics()
	report := diskstats.Report{
		EntryHits:         e.cached.lookups.hits.Load(),
		EntryMisses:       e.cached.lookups.misses.Load(),
		BlockMissBytes:    e.cached.lookups.finderMissBytes.Load(),
		CompactionDebt:    int64(m.Compact.EstimatedDebt),
		ReadAmplification: m.ReadAmp(),
	}
	for _, reads := range m.CategoryStats {
		if reads.Category.String() == getCategory {
			report.BlockMissBytes += int64(reads.CategoryStats.BlockBytes - reads.CategoryStats.BlockBytesInCache)
		}
	}
	return report
}
