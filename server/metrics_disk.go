package server

import (
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/vocab/diskstats"
)

// diskMetrics describes a disk store's caches and compactions. It omits them if the disk fails or hangs, because the
// rest of the scrape has to report that.
func diskMetrics(stats func() (diskstats.Report, error)) *metrics {
	var calls singleflight.Group
	return &metrics{[]metric{
		counter("thunderdb_store_entry_cache_hits_total", "Lookups of a key, by reads and writes, that the disk store's entry cache has answered."),
		counter("thunderdb_store_entry_cache_misses_total", "Lookups of a key that missed the disk store's entry cache, including those of absent keys."),
		counter("thunderdb_store_block_cache_miss_bytes_total", "Bytes that lookups read from files because they were not cached, excluding scans and compactions."),
		gauge("thunderdb_store_compaction_debt_bytes", "Estimated bytes that the disk store's compactions must rewrite to catch up."),
		gauge("thunderdb_store_read_amplification", "The most tables that the disk store searches for one key."),
	}, func() ([]float64, error) {
		select {
		case result := <-calls.DoChan("", func() (any, error) { return stats() }):
			if result.Err != nil {
				return nil, nil
			}
			s := result.Val.(diskstats.Report)
			return []float64{
				float64(s.EntryHits), float64(s.EntryMisses), float64(s.BlockMissBytes), float64(s.CompactionDebt), float64(s.ReadAmplification),
			}, nil
		case <-time.After(timelimit.Of(time.Second)):
			return nil, nil
		}
	}}
}
