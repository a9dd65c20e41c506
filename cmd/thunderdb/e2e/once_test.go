package e2e

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/thunderdb/thunderdb/client"
)

// counters are clients of one node that accept no error.
type counters struct {
	t       *testing.T
	redis   *redis.Client
	http    *client.Client
	acked   [6]atomic.Int64 // increments, by key
	steps   atomic.Int64
	slowest atomic.Int64
	pace    pacer
	stop    func()
}

// counterOptions returns the options of the counters' Redis client. By default, go-redis resends a
// command that has no reply after 5 s, which counts it twice. Only the soak, which has the machine to
// itself, keeps that default. TestWritesApplyExactlyOnceWithoutErrors bounds the delay on a fake clock.
func counterOptions(n *node) *redis.Options {
	options := &redis.Options{Addr: n.ip + ":6379"}
	if !fullLoad {
		options.ReadTimeout = time.Minute
	}
	return options
}

func startCounters(t *testing.T, n *node) *counters {
	t.Helper()
	c := &counters{t: t, redis: redis.NewClient(counterOptions(n))}
	var err error
	if c.http, err = client.New(n.url("")); err != nil {
		t.Fatal(err)
	}
	running, cancel := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	c.stop = func() { cancel(); clients.Wait() }
	t.Cleanup(func() { c.stop(); c.redis.Close(); c.http.Close() })
	for id := range 24 {
		clients.Go(func() {
			for i := id; running.Err() == nil; i++ {
				began := time.Now()
				if err := c.step(id, i); err != nil {
					t.Errorf("client %d at %s: %v", id, time.Now().Format(time.StampMilli), err)
					return
				}
				c.steps.Add(1)
				c.slowest.Store(max(c.slowest.Load(), int64(time.Since(began))))
				c.pace.rest()
			}
		})
	}
	return c
}

func (c *counters) step(id, i int) (err error) {
	ctx, k := context.Background(), i%len(c.acked)
	key := fmt.Sprint("counter", k)
	switch id % 8 {
	case 0:
		if err := c.redis.Get(ctx, key).Err(); !errors.Is(err, redis.Nil) {
			return err
		}
		return nil
	case 1:
		return c.redis.Set(ctx, fmt.Sprint("register", k), i, 0).Err()
	case 2:
		taken, err := c.redis.SetNX(ctx, fmt.Sprint("lock", id, "-", i), id, time.Minute).Result()
		if err == nil && !taken {
			return errors.New("SETNX of a new key returned false")
		}
		return err
	case 3:
		_, err = c.http.Add(ctx, key, 1)
	default:
		err = c.redis.Incr(ctx, key).Err()
	}
	c.acked[k].Add(1)
	return err
}

// progress waits until the clients have done some more.
func (c *counters) progress() {
	c.t.Helper()
	done := c.pace.hurry()
	defer done()
	goal := c.steps.Load() + 500
	await(c.t, time.Minute, func() error {
		if c.steps.Load() < goal && !c.t.Failed() {
			return errors.New("the clients make no progress")
		}
		return nil
	})
}

func TestCountsExactlyThroughFailures(t *testing.T) {
	t.Parallel()
	nodes := durable(t, 4)
	nodes[0].args = append(nodes[0].args, "--redis", nodes[0].ip+":6379")
	for _, n := range nodes[:3] {
		n.start()
	}
	awaitMembers(t, nodes[:3], 3)
	c := startCounters(t, nodes[0])
	phase := func(name string, times int, fault func(victim *node)) {
		for i := 0; i < times && !t.Failed(); i++ {
			c.progress()
			victim := nodes[1+i%2]
			fault(victim)
			for _, n := range nodes[:3] { // until each node reaches both others again
				await(t, time.Minute, func() error {
					if r := send("PUT", n.key(ownedBy(t, n, n.name)), "v", "ThunderDB-Consistency", "all"); r.status/100 != 2 {
						return fmt.Errorf("%+v", r)
					}
					return nil
				})
			}
		}
		t.Logf("%s: the slowest request took %v", name, time.Duration(c.slowest.Swap(0)))
	}
	phase("kill -9", counterKills, func(n *node) { n.kill(); c.progress(); n.start(); awaitReady(t, n) })
	phase("pause", 2, func(n *node) { n.signal(sigStop); c.progress(); c.progress(); n.signal(sigCont) })
	phase("restart", 2, func(n *node) { n.restartAs(binary); awaitReady(t, n) })
	phase("join", 1, func(*node) { nodes[3].start(); awaitReady(t, nodes[3]) })
	phase("leave", 1, func(*node) {
		if _, errs, code := nodes[3].try("leave"); code != 0 {
			t.Errorf("leave: %s", errs)
		}
	})
	c.stop()
	for k := range c.acked {
		if got, err := c.redis.Get(t.Context(), fmt.Sprint("counter", k)).Int64(); got != c.acked[k].Load() {
			t.Errorf("counter %d is %d (%v) after %d increments", k, got, err, c.acked[k].Load())
		}
	}
	t.Logf("%d requests", c.steps.Load())
}
