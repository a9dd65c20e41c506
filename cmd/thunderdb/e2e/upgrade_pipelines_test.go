package e2e

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
)

// pipelines is a workload of pipelined SETs, and of INCRs inside and outside those pipelines, through every node.
type pipelines struct {
	t    *testing.T
	stop func()

	mu       sync.Mutex        // guards what follows
	values   map[string]string // of the keys whose writes were all acknowledged
	counters [2]increments     // the one in pipelines, and the one outside them
}

// increments has the outcomes of the INCRs of one key.
type increments struct {
	results []int64
	failed  int
}

func counterKey(kind int) string { return fmt.Sprint("counter-", kind) }

func startPipelines(t *testing.T, nodes []*node) *pipelines {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	p := &pipelines{t: t, values: map[string]string{}, stop: func() {
		cancel()
		running.Wait()
	}}
	t.Cleanup(p.stop)
	for _, n := range nodes {
		c := redisOf(t, n, 0)
		running.Go(func() {
			tick := time.Tick(100 * time.Millisecond)
			for round := 0; ctx.Err() == nil; round++ {
				p.send(ctx, c, fmt.Sprint("pipelined-", n.name, "-", round, "-"))
				<-tick
			}
		})
	}
	return p
}

// send writes new keys, some of them twice. Errors are expected while a node restarts.
func (p *pipelines) send(ctx context.Context, c *redis.Client, prefix string) {
	const keys, writes = 8, 12
	pipe := c.Pipeline()
	var sets [writes]*redis.StatusCmd
	for i := range sets {
		sets[i] = pipe.Set(ctx, fmt.Sprint(prefix, i%keys), i, 0)
	}
	counted := [2]*redis.IntCmd{pipe.Incr(ctx, counterKey(0))}
	_, _ = pipe.Exec(ctx) // Each command has its own error.
	counted[1] = c.Incr(ctx, counterKey(1))
	p.mu.Lock()
	defer p.mu.Unlock()
	for i := range sets {
		p.values[fmt.Sprint(prefix, i%keys)] = fmt.Sprint(i)
	}
	for i, set := range sets {
		if set.Val() != "OK" { // It may still take effect.
			delete(p.values, fmt.Sprint(prefix, i%keys))
		}
	}
	for kind, incr := range counted {
		if incr.Err() != nil || incr.Val() == 0 {
			p.counters[kind].failed++
			continue
		}
		p.counters[kind].results = append(p.counters[kind].results, incr.Val())
	}
}

// more waits until further pipelines and increments have been acknowledged.
func (p *pipelines) more() {
	p.t.Helper()
	acknowledged := func() int {
		p.mu.Lock()
		defer p.mu.Unlock()
		return min(len(p.counters[0].results), len(p.counters[1].results))
	}
	want := acknowledged() + 5
	await(p.t, time.Minute, func() error {
		if got := acknowledged(); got < want {
			return fmt.Errorf("%d pipelines are acknowledged, want %d", got, want)
		}
		return nil
	})
}

// check stops the workload. It requires every acknowledged value, and that every acknowledged INCR has counted once.
func (p *pipelines) check(n *node) {
	t := p.t
	t.Helper()
	p.stop()
	c := redisOf(t, n, 0)
	for keys := range slices.Chunk(slices.Sorted(maps.Keys(p.values)), 500) {
		var got []any
		await(t, time.Minute, func() (err error) {
			got, err = c.MGet(t.Context(), keys...).Result()
			return err
		})
		for i, key := range keys {
			if got[i] != p.values[key] {
				t.Fatalf("%s is %v, want %s", key, got[i], p.values[key])
			}
		}
	}
	for kind, counter := range p.counters {
		total := int(doRedis(t, c, "INCRBY", counterKey(kind), 0).(int64))
		acknowledged := len(counter.results)
		distinct := slices.Compact(slices.Sorted(slices.Values(counter.results)))
		if len(distinct) != acknowledged || total < int(slices.Max(distinct)) || total > acknowledged+counter.failed {
			t.Errorf("%s is %d after %d failed INCRs, and these results: %v", counterKey(kind), total, counter.failed, counter.results)
		}
	}
}
