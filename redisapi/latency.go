package redisapi

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/service/redis/command"
)

const (
	latencySetting = "latency-monitor-threshold"
	latencyEvent   = "command" // the only event
	latencySamples = 160       // as in Redis
)

// latencyMonitor keeps the slowest command of each second that had a slow one. It is safe for concurrent use.
type latencyMonitor struct {
	threshold atomic.Int64 // in milliseconds; 0 turns it off

	mu      sync.Mutex      // guards what follows
	samples []latencySample // oldest first
	worst   int64           // in milliseconds
}

type latencySample struct{ second, millis int64 }

func (m *latencyMonitor) observe(took time.Duration) {
	threshold := m.threshold.Load()
	millis := took.Milliseconds()
	if threshold == 0 || millis < threshold {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.worst = max(m.worst, millis)
	now := time.Now().Unix()
	if last := len(m.samples) - 1; last >= 0 && m.samples[last].second == now {
		m.samples[last].millis = max(m.samples[last].millis, millis)
	} else {
		m.samples = append(m.samples[max(0, len(m.samples)+1-latencySamples):], latencySample{now, millis})
	}
}

func (m *latencyMonitor) history() (samples []latencySample, worst int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.samples), m.worst
}

func latencyLatest(c *conn, _ [][]byte) error {
	samples, worst := c.s.stats.latency.history()
	c.out.Array(min(1, len(samples)))
	if len(samples) > 0 {
		last := samples[len(samples)-1]
		c.out.Array(4)
		c.out.String(latencyEvent)
		c.out.Int(last.second)
		c.out.Int(last.millis)
		c.out.Int(worst)
	}
	return nil
}

func latencyHistory(c *conn, args [][]byte) error {
	var samples []latencySample
	if string(args[2]) == latencyEvent {
		samples, _ = c.s.stats.latency.history()
	}
	c.out.Array(len(samples))
	for _, s := range samples {
		c.out.Array(2)
		c.out.Int(s.second)
		c.out.Int(s.millis)
	}
	return nil
}

// latencyReset is LATENCY RESET [event...].
func latencyReset(c *conn, args [][]byte) error {
	if err := c.grant.Check(auth.Admin); err != nil {
		return command.Rejection(err)
	}
	m := &c.s.stats.latency
	events := 0
	if len(args) == 2 || slices.ContainsFunc(args[2:], func(event []byte) bool { return string(event) == latencyEvent }) {
		m.mu.Lock()
		events = min(1, len(m.samples))
		m.samples = nil
		m.worst = 0
		m.mu.Unlock()
	}
	c.out.Int(int64(events))
	return nil
}

func latencyDoctor(c *conn, _ [][]byte) error {
	m := &c.s.stats.latency
	switch samples, worst := m.history(); {
	case len(samples) > 0:
		c.out.Verbatim(fmt.Sprintf("Seconds with a slow command: %d. The slowest took %d ms; see SLOWLOG GET.\n", len(samples), worst))
	case m.threshold.Load() == 0:
		c.out.Verbatim("The latency monitor is off. Turn it on with CONFIG SET " + latencySetting + " MILLISECONDS.\n")
	default:
		c.out.Verbatim("No command has reached the threshold.\n")
	}
	return nil
}

// latencyHistogram is LATENCY HISTOGRAM [command...]. A container stands for its subcommands.
func latencyHistogram(c *conn, args [][]byte) error {
	named := map[string]bool{}
	for _, arg := range args[2:] {
		if name := strings.ToLower(string(arg)); c.s.commands.Has(name) {
			named[name] = true
		}
	}
	var names []string
	var counts []callCounts
	for _, r := range c.s.commands.rows {
		container, _, _ := strings.Cut(r.Name, "|")
		if n := r.tally.sinceReset(); n.calls > 0 && (len(args) == 2 || named[r.Name] || named[container]) {
			names = append(names, r.Name)
			counts = append(counts, n)
		}
	}
	c.out.Map(len(names))
	for i, name := range names {
		c.out.String(name)
		c.writeHistogram(&counts[i])
	}
	return nil
}

// writeHistogram writes the cumulative counts of the buckets that have calls, by their limits in microseconds.
func (c *conn) writeHistogram(n *callCounts) {
	var pairs []int64
	total := int64(0)
	for i, calls := range n.took {
		total += int64(calls)
		if calls > 0 {
			pairs = append(pairs, (time.Duration(1)<<(shortest+i)).Microseconds()+1, total)
		}
	}
	c.out.Map(2)
	c.out.String("calls")
	c.out.Int(total)
	c.out.String("histogram_usec")
	c.out.Map(len(pairs) / 2)
	for _, number := range pairs {
		c.out.Int(number)
	}
}
