package server

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// storeLatency exports the latency of the store's durable writes.
func storeLatency(latency func() time.Duration) prometheus.Collector {
	return prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "thunderdb_store_write_latency_seconds",
		Help: "Mean time of a small durable write to the store in the last 5 s, including one in progress; 0 for the memory store.",
	}, func() float64 { return latency().Seconds() })
}
