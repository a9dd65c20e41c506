package redisapi

import (
	"errors"
	"math/bits"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/thunderdb/thunderdb/internal/network/resp"
)

// metrics holds the server's Prometheus metrics. The only client input in labels is the code of a script's error.
type metrics struct {
	seconds, connections *prometheus.Desc
	errors               *prometheus.CounterVec // by command and error code
	dropped              prometheus.Counter
}

func newMetrics() metrics {
	return metrics{
		seconds: prometheus.NewDesc("thunderdb_redis_command_duration_seconds",
			"Latency of Redis commands. Pipelined commands report the duration of their batch.", []string{"command"}, nil),
		connections: prometheus.NewDesc("thunderdb_redis_connections", "Open Redis client connections.", nil, nil),
		errors: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "thunderdb_redis_errors_total", Help: "Error replies to Redis clients, by command and error code.",
		}, []string{"command", "error"}),
		dropped: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "thunderdb_redis_dropped_connections_total", Help: "Redis client connections, idle or not, that were closed at the connection limit.",
		}),
	}
}

// These constants define the latency histogram. The first bucket counts calls under 1<<shortest nanoseconds (65
// µs). Each further bucket doubles the bound, up to 8.6 s, and one extra bucket counts all slower calls.
const (
	shortest = 16
	buckets  = 18
)

// tally holds the latency histogram and error counts of one command.
type tally struct {
	took           [buckets + 1]atomic.Uint64 // number of calls in each latency bucket
	nanoseconds    atomic.Uint64              // total duration of all calls
	denied, failed atomic.Uint64              // calls that got NOPERM, and other errors
	atReset        atomic.Pointer[callCounts] // as of the last CONFIG RESETSTAT, which must not affect metrics
}

// callCounts is a line of INFO commandstats.
type callCounts struct {
	calls, nanoseconds, denied, failed uint64
	took                               [buckets + 1]uint64
}

func (t *tally) counts() callCounts {
	n := callCounts{nanoseconds: t.nanoseconds.Load(), denied: t.denied.Load(), failed: t.failed.Load()}
	for i := range t.took {
		n.took[i] = t.took[i].Load()
		n.calls += n.took[i]
	}
	return n
}

func (t *tally) sinceReset() callCounts {
	old := t.atReset.Load()
	now := t.counts()
	if old == nil {
		return now
	}
	for i := range now.took {
		now.took[i] -= old.took[i]
	}
	return callCounts{now.calls - old.calls, now.nanoseconds - old.nanoseconds, now.denied - old.denied, now.failed - old.failed, now.took}
}

// count records the latency and the error, if any, of a completed command.
func (s *Server) count(r *row, took time.Duration, err error) {
	r.tally.took[min(buckets, bits.Len64(uint64(took)>>shortest))].Add(1)
	r.tally.nanoseconds.Add(uint64(took))
	s.stats.latency.observe(took)
	if err == nil || errors.Is(err, errLeft) {
		return
	}
	code := s.stats.codes.label(resp.Error(err.Error()).Code())
	if code == "NOPERM" {
		r.tally.denied.Add(1)
	} else {
		r.tally.failed.Add(1)
	}
	s.stats.countError(code)
	s.metrics.errors.WithLabelValues(r.Name, code).Inc()
}

// Describe implements [prometheus.Collector].
func (s *Server) Describe(to chan<- *prometheus.Desc) {
	to <- s.metrics.seconds
	to <- s.metrics.connections
	s.metrics.errors.Describe(to)
	s.metrics.dropped.Describe(to)
}

// Collect implements [prometheus.Collector].
func (s *Server) Collect(to chan<- prometheus.Metric) {
	s.commands.unknown.collect(s.metrics.seconds, to)
	for i := range s.commands.rows {
		s.commands.rows[i].collect(s.metrics.seconds, to)
	}
	s.metrics.errors.Collect(to)
	s.metrics.dropped.Collect(to)
	open := 0
	for range s.conns.All() {
		open++
	}
	to <- prometheus.MustNewConstMetric(s.metrics.connections, prometheus.GaugeValue, float64(open))
}

// collect sends the command's latency histogram, unless the command has never been called.
func (r *row) collect(desc *prometheus.Desc, to chan<- prometheus.Metric) {
	count := uint64(0)
	upTo := make(map[float64]uint64, buckets)
	for i := range r.tally.took {
		count += r.tally.took[i].Load()
		if i < buckets {
			upTo[time.Duration(1<<(shortest+i)).Seconds()] = count
		}
	}
	if count > 0 {
		sum := time.Duration(r.tally.nanoseconds.Load()).Seconds()
		to <- prometheus.MustNewConstHistogram(desc, count, sum, upTo, r.Name)
	}
}
