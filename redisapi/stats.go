package redisapi

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"math"
	"math/bits"
	"runtime/debug"
	runtimemetrics "runtime/metrics"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/KimMachineGun/automemlimit/memlimit"

	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/base/process"
	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/service/redis/command"
)

// stats holds the counters that INFO reports. It is safe for concurrent use.
type stats struct {
	hits, misses   atomic.Int64 // keys that read commands found and did not find
	received, sent atomic.Int64 // bytes
	rejected       atomic.Int64 // connections in use that were closed at the limit
	perSecond      atomic.Int64 // commands in the last second
	peak           atomic.Int64 // the most used_memory that was seen
	latency        latencyMonitor
	codes          errorCodes

	mu     sync.Mutex       // guards errors
	errors map[string]int64 // by code
}

// countLookups counts the results of a successful read command.
func (s *stats) countLookups(replies []node.Reply) {
	for i := range replies {
		if replies[i].Err == nil {
			s.hits.Add(1)
		} else {
			s.misses.Add(1)
		}
	}
}

// countGet counts the encoded reply to a command in a sequence if that is a GET. Other replies do not show whether their
// keys exist.
func (s *stats) countGet(r *row, reply resp.Value) {
	if r.Name != "get" || reply.EncodedErr() != nil {
		return
	}
	if bytes.Equal(reply.Portable(), encodedNull) {
		s.misses.Add(1)
	} else {
		s.hits.Add(1)
	}
}

var encodedNull = resp.Null().Portable()

func (s *stats) countError(code string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.errors[code]++
}

func (s *stats) errorCounts() map[string]int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.errors)
}

// processed returns the number of commands run since the last CONFIG RESETSTAT.
func (s *Server) processed() (n uint64) {
	for _, r := range s.commands.rows {
		n += r.tally.sinceReset().calls
	}
	return n
}

func configResetStat(c *conn, _ [][]byte) error {
	if err := c.grant.Check(auth.Admin); err != nil {
		return command.Rejection(err)
	}
	for _, r := range c.s.commands.rows {
		r.tally.atReset.Store(new(r.tally.counts()))
	}
	s := &c.s.stats
	for _, counter := range []*atomic.Int64{&s.hits, &s.misses, &s.received, &s.sent, &s.rejected, &s.peak} {
		counter.Store(0)
	}
	s.mu.Lock()
	clear(s.errors)
	s.mu.Unlock()
	c.out.OK()
	return nil
}

// sampleRate updates stats.perSecond and stats.peak until ctx is done.
func (s *Server) sampleRate(ctx context.Context) {
	tick := time.NewTimer(sleep.Aligned(time.Second))
	defer tick.Stop()
	for {
		before := s.processed()
		began := time.Now()
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			tick.Reset(sleep.Aligned(time.Second))
			s.memoryUsage()
			s.stats.perSecond.Store(int64(math.Round(float64(max(s.processed(), before)-before) / time.Since(began).Seconds())))
		}
	}
}

// memoryUsage returns used_memory and maxmemory in bytes. A limit of 0 means none. It also raises stats.peak.
func (s *Server) memoryUsage() (used, limit int64) {
	measure := s.cfg.MemoryUsage
	if measure == nil {
		measure = heapUsage
	}
	used, limit = measure()
	for peak := s.stats.peak.Load(); used > peak && !s.stats.peak.CompareAndSwap(peak, used); {
		peak = s.stats.peak.Load()
	}
	return used, limit
}

func heapUsage() (used, limit int64) {
	objects := []runtimemetrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}} // unlike ReadMemStats, it pauses nothing
	runtimemetrics.Read(objects)
	limit = debug.SetMemoryLimit(-1)
	if limit == math.MaxInt64 {
		limit = 0
	}
	return int64(objects[0].Value.Uint64()), limit
}

func infoMemory(c *conn) []string {
	used, limit := c.s.memoryUsage()
	policy, _ := c.s.eviction()
	lines := sizeLines("used_memory", used)
	if resident := process.ResidentBytes(); resident > 0 {
		lines = append(lines, sizeLines("used_memory_rss", resident)...)
		lines = append(lines, fmt.Sprintf("mem_fragmentation_ratio:%.2f", float64(resident)/float64(max(1, used))))
	}
	total, _ := memlimit.FromSystem() // 0 stands for unknown
	lines = append(lines, sizeLines("total_system_memory", int64(total))...)
	return slices.Concat(lines, sizeLines("used_memory_peak", max(used, c.s.stats.peak.Load())), sizeLines("maxmemory", limit), []string{
		"maxmemory_policy:" + policy,
		fmt.Sprint("max_value_bytes:", c.s.service.MaxValue()),
	})
}

func sizeLines(name string, bytes int64) []string {
	return []string{fmt.Sprint(name, ":", bytes), name + "_human:" + humanBytes(bytes)}
}

// humanBytes formats a size as INFO does, such as 1.50M.
func humanBytes(n int64) string {
	if n < 1<<10 {
		return fmt.Sprint(n, "B")
	}
	unit := (bits.Len64(uint64(n)) - 1) / 10
	return fmt.Sprintf("%.2f%c", float64(n)/float64(int64(1)<<(10*unit)), "BKMGTPE"[unit])
}

func infoStats(c *conn) []string {
	s := &c.s.stats
	subscribed := c.s.subscribers.sizes()
	failed := int64(0)
	for _, n := range s.errorCounts() {
		failed += n
	}
	tracked := c.s.tracker.Stats()
	tooLarge := c.s.service.Sizes.Refusals()
	lines := []string{
		fmt.Sprint("total_connections_received:", c.s.lastID.Load()),
		fmt.Sprint("total_commands_processed:", c.s.processed()),
		fmt.Sprint("instantaneous_ops_per_sec:", s.perSecond.Load()),
		fmt.Sprint("total_net_input_bytes:", s.received.Load()),
		fmt.Sprint("total_net_output_bytes:", s.sent.Load()),
		fmt.Sprint("rejected_connections:", s.rejected.Load()),
		fmt.Sprint("keyspace_hits:", s.hits.Load()),
		fmt.Sprint("keyspace_misses:", s.misses.Load()),
		fmt.Sprint("pubsub_channels:", subscribed[channels]),
		fmt.Sprint("pubsub_patterns:", subscribed[patterns]),
		fmt.Sprint("pubsubshard_channels:", subscribed[shards]),
		fmt.Sprint("tracking_total_keys:", tracked.Keys),
		fmt.Sprint("tracking_total_items:", tracked.Items),
		fmt.Sprint("tracking_total_prefixes:", tracked.Prefixes),
		fmt.Sprint("total_error_replies:", failed),
		fmt.Sprint("total_size_refusals:", tooLarge),
	}
	if _, evicted := c.s.eviction(); c.grant.CheckAllKeys() == nil {
		lines = append(lines, fmt.Sprint("expired_keys:", c.s.node.Expired()), fmt.Sprint("evicted_keys:", evicted))
	}
	return lines
}

func infoCommandStats(c *conn) (lines []string) {
	for _, r := range c.s.commands.rows {
		if n := r.tally.sinceReset(); n.calls > 0 {
			micros := n.nanoseconds / 1000
			lines = append(lines, fmt.Sprintf("cmdstat_%s:calls=%d,usec=%d,usec_per_call=%.2f,rejected_calls=%d,failed_calls=%d",
				r.Name, n.calls, micros, float64(micros)/float64(n.calls), n.denied, n.failed))
		}
	}
	return lines
}

func infoErrorStats(c *conn) (lines []string) {
	for code, n := range c.s.stats.errorCounts() {
		lines = append(lines, fmt.Sprintf("errorstat_%s:count=%d", code, n))
	}
	slices.Sort(lines)
	return lines
}
