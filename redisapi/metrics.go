package redisapi

import (
	"errors"
	"math/bits"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/thunderdb/thunderdb/internal/network/resp"
)

// metrics tell what a server does. No label ever holds a key, or a word of a client.
type metrics struct {
	seconds, connections *prometheus.Desc
	errors               *prometheus.CounterVec // by command and first word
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

// A command that took less than 1<<shortest nanoseconds, 65 µs, is in the first of its buckets. Each
// further one is for twice as long, up to 8.6 s; what took longer is in the last.
const (
	shortest = 16
	buckets  = 18
)

// tally is how long a command has taken.
type tally struct {
	took           [buckets + 1]atomic.Uint64 // how often, by bucket
	nanoseconds    atomic.Uint64              // in all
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
	old, now := t.atReset.Load(), t.counts()
	if old == nil {
		return now
	}
	for i := range now.took {
		now.took[i] -= old.took[i]
	}
	return callCounts{now.calls - old.calls, now.nanoseconds - old.nanoseconds, now.denied - old.denied, now.failed - old.failed, now.took}
}

// count records a command that was answered.
func (s *Server) count(r *row, took time.Duration, err error) {
	r.tally.took[min(buckets, bits.Len64(uint64(took)>>shortest))].Add(1)
	r.tally.nanoseconds.Add(uint64(took))
	s.stats.latency.observe(took)
	if err == nil || errors.Is(err, errLeft) {
		return
	}
	code := resp.Error(err.Error()).Code()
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

// collect tells of a command that somebody has used.
func (r *row) collect(desc *prometheus.Desc, to chan<- prometheus.Metric) {
	count, upTo := uint64(0), make(map[float64]uint64, buckets)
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
