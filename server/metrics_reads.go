package server

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/thunderdb/thunderdb/internal/vocab/diskstats"
)

// readMetrics describes how much a disk store reads.
func readMetrics(store diskstats.Source) []prometheus.Collector {
	return []prometheus.Collector{
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "thunderdb_store_read_bytes_total",
			Help: "Bytes of keys and values that the disk store has read from files or its block cache, excluding paced reads and compactions.",
		}, func() float64 {
			prompt, _ := store.BytesRead()
			return float64(prompt)
		}),
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "thunderdb_store_paced_read_bytes_total",
			Help: "Bytes that the disk store has read at a limited rate, to verify its data and to warm its cache.",
		}, func() float64 {
			_, paced := store.BytesRead()
			return float64(paced)
		}),
	}
}
