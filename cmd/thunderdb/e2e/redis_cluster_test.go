package e2e

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
)

const clusterPatience = 3 * time.Minute

// A node is killed while clients write, and another node is added.
func TestRedisClusterFailover(t *testing.T) {
	t.Parallel()
	const victim = 0
	needPython(t, "redis")
	nodes := newNodes(t, 4)
	survivor := nodes[(victim+1)%3]
	for _, n := range nodes {
		n.args = append(n.args, "--redis-cluster-addr", n.ip+":7000")
		if n != survivor {
			n.args = append(n.args, "--join", survivor.ip+":7946")
		}
	}
	for _, n := range nodes[:3] {
		n.start()
	}
	awaitMembers(t, nodes[:3], 3)
	awaitClusterMasters(t, nodes[victim], 3)
	awaitClusterMasters(t, survivor, 3)

	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var writing sync.WaitGroup
	t.Cleanup(writing.Wait)
	seeds := []string{nodes[victim].ip + ":7000", survivor.ip + ":7000"}
	var loads []*clusterLoad
	for _, connect := range []func(testing.TB, []string) clusterLibrary{goRedisCluster, rueidisCluster, redisPyCluster} {
		load := &clusterLoad{clusterLibrary: connect(t, seeds)}
		loads = append(loads, load)
		for writer := range load.writers {
			writing.Go(func() { load.write(ctx, writer) })
		}
	}
	awaitSteadyWrites(t, loads)
	killed := time.Now()
	nodes[victim].kill()
	nodes[3].start()
	awaitSteadyWrites(t, loads)
	awaitClusterMasters(t, nodes[3], 3) // It has replaced the victim.
	awaitSteadyWrites(t, loads)
	stop()
	writing.Wait()

	for _, load := range loads {
		if load.name == "redis-py" { // Version 4.3 leaves a promoted replica out of its scans, with Redis too.
			load.scan = redisPyCluster(t, seeds).scan
		}
		await(t, clusterPatience, load.verify)
		t.Logf("%s: %d writes were acknowledged; the longest pause was %.1f s; the last error came %.1f s after the kill",
			load.name, len(load.acknowledged), load.longestPause.Seconds(), max(0, load.failedAt.Sub(killed)).Seconds())
	}
}

func awaitClusterMasters(t testing.TB, asked *node, masters int) {
	t.Helper()
	c := redis.NewClient(&redis.Options{Addr: asked.ip + ":7000"})
	defer c.Close()
	await(t, clusterPatience, func() error {
		info, err := c.ClusterInfo(t.Context()).Result()
		if err == nil && !strings.Contains(info, fmt.Sprint("cluster_size:", masters)) {
			return fmt.Errorf("%s reports %q, want %d masters", asked.name, info, masters)
		}
		return err
	})
}

// clusterLoad writes new keys through one library.
type clusterLoad struct {
	clusterLibrary

	mu           sync.Mutex // guards what follows
	acknowledged []string
	streak       int // of writes without an error
	lastErr      error
	failedAt     time.Time
	longestPause time.Duration
}

func (l *clusterLoad) write(ctx context.Context, writer int) {
	succeeded := time.Now()
	for i := 0; sleep.For(ctx, 10*time.Millisecond); i++ {
		key := fmt.Sprintf("%s:%d:%d", l.name, writer, i)
		err := l.set(key)
		l.record(key, err, time.Since(succeeded))
		if err == nil {
			succeeded = time.Now()
		}
	}
}

func (l *clusterLoad) record(key string, err error, pause time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err != nil {
		l.streak = 0
		l.lastErr = err
		l.failedAt = time.Now()
		return
	}
	l.longestPause = max(l.longestPause, pause)
	l.acknowledged = append(l.acknowledged, key)
	l.streak++
}

// awaitSteadyWrites waits for so many new writes without an error that they cover all masters.
func awaitSteadyWrites(t testing.TB, loads []*clusterLoad) {
	t.Helper()
	for _, l := range loads {
		l.mu.Lock()
		l.streak = 0
		l.mu.Unlock()
		await(t, clusterPatience, func() error {
			l.mu.Lock()
			defer l.mu.Unlock()
			if l.streak < 50 {
				return fmt.Errorf("%s has written %d keys since its last error: %w", l.name, l.streak, l.lastErr)
			}
			return nil
		})
	}
}

// verify checks that a scan of all masters returns each acknowledged key once. The writers must have stopped.
func (l *clusterLoad) verify() error {
	keys, err := l.scan()
	if err != nil {
		return fmt.Errorf("scan with %s: %w", l.name, err)
	}
	counts := map[string]int{}
	for _, key := range keys {
		counts[key]++
	}
	for _, key := range l.acknowledged {
		if counts[key] != 1 {
			return fmt.Errorf("%s was acknowledged, and a scan returns it %d times", key, counts[key])
		}
	}
	return nil
}
