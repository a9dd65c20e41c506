package e2e

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
)

// slowNodeRequests are the requests of BenchmarkSlowNode. Their keys and hash tags are spread over all nodes.
var slowNodeRequests = map[string]func(ctx context.Context, c *redis.Client, i int) error{
	"GET": func(ctx context.Context, c *redis.Client, i int) error {
		return c.Get(ctx, fmt.Sprint("key", i%1000)).Err()
	},
	"SET": func(ctx context.Context, c *redis.Client, i int) error {
		return c.Set(ctx, fmt.Sprint("key", i%1000), i, 0).Err()
	},
	"INCR": func(ctx context.Context, c *redis.Client, i int) error {
		return c.Incr(ctx, fmt.Sprint("counter", i%1000)).Err()
	},
	"MULTI": func(ctx context.Context, c *redis.Client, i int) error {
		tx := c.TxPipeline()
		tx.Incr(ctx, fmt.Sprintf("{%d}a", i%30))
		tx.Incr(ctx, fmt.Sprintf("{%d}b", i%30))
		_, err := tx.Exec(ctx)
		return err
	},
	"SCAN": func(ctx context.Context, c *redis.Client, _ int) error { return c.Scan(ctx, 0, "", 10).Err() },
}

// BenchmarkSlowNode lets one of three disk nodes run for 10 ms in every 300, and later kills it. It reports the
// p99 of the other nodes' clients while it is slow, divided by their p99 while it is dead.
// docs/design/slow-nodes.md has the result.
func BenchmarkSlowNode(b *testing.B) {
	const settling, measuring = 15 * time.Second, 20 * time.Second
	for b.Loop() {
		nodes := newNodes(b, 3)
		victim := nodes[0]
		startForCollections(b, victim, "--store", "disk:"+b.TempDir())
		var clients []*redis.Client
		for _, n := range nodes[1:] {
			clients = append(clients, startForCollections(b, n, "--store", "disk:"+b.TempDir(), "--join", victim.ip+":7946"))
		}
		awaitMembers(b, nodes, len(nodes))
		measureP99(b, clients, settling)

		ctx, endThrottle := context.WithCancel(b.Context())
		var throttling sync.WaitGroup
		throttling.Go(func() { victim.throttle(ctx) })
		measureP99(b, clients, settling)
		if status, _, _ := nodes[1].try("status"); !strings.Contains(status, "n1 is slow") {
			b.Errorf("after %v, the status is:\n%s", settling, status)
		}
		slow := measureP99(b, clients, measuring)
		endThrottle()
		throttling.Wait()

		victim.kill()
		measureP99(b, clients, settling)
		for name, dead := range measureP99(b, clients, measuring) {
			b.Logf("p99 of %s: %v with the node slow, %v with it dead", name, slow[name], dead)
			b.ReportMetric(float64(slow[name])/float64(dead), name+"-slow/dead")
		}
		for _, n := range nodes[1:] {
			n.kill()
		}
	}
	b.ReportMetric(0, "ns/op")
}

// throttle lets the node run for 10 ms in every 300, until ctx ends.
func (n *node) throttle(ctx context.Context) {
	for sleep.For(ctx, 10*time.Millisecond) {
		n.signal(sigStop)
		sleep.For(ctx, 290*time.Millisecond)
		n.signal(sigCont)
	}
}

// measureP99 sends each kind of request 50 times a second, through the clients in turn. It does not wait for
// replies, so that a stall counts for every request that it delays.
func measureP99(b *testing.B, clients []*redis.Client, d time.Duration) map[string]time.Duration {
	const interval = 20 * time.Millisecond
	took := map[string][]time.Duration{}
	var requests sync.WaitGroup
	for name, request := range slowNodeRequests {
		times := make([]time.Duration, d/interval)
		took[name] = times
		requests.Go(func() {
			for i := range times {
				time.Sleep(interval)
				requests.Go(func() {
					began := time.Now()
					if err := request(b.Context(), clients[i%len(clients)], i); err != nil && !errors.Is(err, redis.Nil) {
						b.Errorf("%s: %v", name, err)
					}
					times[i] = time.Since(began)
				})
			}
		})
	}
	requests.Wait()
	p99 := map[string]time.Duration{}
	for name, times := range took {
		slices.Sort(times)
		p99[name] = times[len(times)*99/100]
	}
	return p99
}
