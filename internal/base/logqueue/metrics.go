package logqueue

import "github.com/prometheus/client_golang/prometheus"

// Metrics returns a counter of the lines that the queues have dropped.
func Metrics(queues ...*Queue) prometheus.Collector {
	opts := prometheus.CounterOpts{
		Name: "thunderdb_log_dropped_lines_total",
		Help: "Lines that the process dropped because its standard error or output was blocked, closed or full.",
	}
	return prometheus.NewCounterFunc(opts, func() float64 {
		var lines int64
		for _, q := range queues {
			lines += q.Dropped()
		}
		return float64(lines)
	})
}
