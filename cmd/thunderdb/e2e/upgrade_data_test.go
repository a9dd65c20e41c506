package e2e

import (
	"context"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
)

// This file has the Redis workload of the upgrade tests and the samples.

// redisOf returns a client that does not retry.
func redisOf(t *testing.T, n *node, db int) *redis.Client {
	c := redis.NewClient(&redis.Options{Addr: n.ip + ":6379", DB: db, Protocol: 2, ReadTimeout: time.Minute, MaxRetries: -1, DialerRetries: 1, PoolSize: 16})
	t.Cleanup(func() { c.Close() })
	return c
}

func doRedis(t *testing.T, c *redis.Client, args ...any) any {
	t.Helper()
	reply, err := c.Do(t.Context(), args...).Result()
	if err != nil {
		t.Fatalf("%.100s: %v", fmt.Sprint(args...), err)
	}
	return reply
}

func commandOf(line string) (args []any) {
	for _, arg := range strings.Fields(line) {
		args = append(args, arg)
	}
	return args
}

// largeCommand returns a command whose collection is too large for one value. element is formatted
// with a number and padding.
func largeCommand(head, element string) []any {
	args := commandOf(head)
	for i := range 300 {
		padding := 60
		if i%100 == 99 { // These do not fit into a page of the collection's tree.
			padding = 5000
		}
		args = append(args, commandOf(fmt.Sprintf(element, i, strings.Repeat("x", padding)))...)
	}
	return args
}

// shop is one group of keys: a hash tag, or the untagged keys of a database. A sample saves its exported fields.
type shop struct {
	DB  int
	Tag string

	consumed [2]atomic.Int64 // from the queue and from the stream
	mu       sync.Mutex      // guards what follows
	Acked    []string
	Received [2][]string
}

func (s *shop) String() string { return fmt.Sprintf("shop %q in database %d", s.Tag, s.DB) }

// orders is a workload of transactions and blocked clients, through every node. Each transaction
// adds one ID to a shop's large list, queue and stream, and counts it.
type orders struct {
	t     *testing.T
	shops []*shop
	stop  func()
}

// startOrders starts as soon as the cluster accepts collections.
func startOrders(t *testing.T, nodes []*node) *orders {
	t.Helper()
	shops := []*shop{{}, {DB: 1}, {Tag: "{a}"}, {Tag: "{b}"}}
	for _, s := range shops {
		first := redisOf(t, nodes[0], s.DB)
		await(t, time.Minute, func() error { return first.HLen(t.Context(), "missing").Err() })
		doRedis(t, first, largeCommand("RPUSH "+s.Tag+"ledger", "padding%d%s")...)
		doRedis(t, first, "XGROUP", "CREATE", s.Tag+"events", "workers", 0, "MKSTREAM")
	}
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	var clients []*redis.Client
	var ids atomic.Int64
	o := &orders{t: t, shops: shops, stop: sync.OnceFunc(func() {
		cancel()
		for _, c := range clients {
			c.Close() // interrupts blocked commands
		}
		running.Wait()
	})}
	t.Cleanup(o.stop)
	repeat := func(every time.Duration, step func()) { // errors are expected while a node restarts
		running.Go(func() {
			for tick := time.Tick(every); ctx.Err() == nil; <-tick {
				step()
			}
		})
	}
	for _, n := range nodes {
		for _, s := range shops {
			c := redisOf(t, n, s.DB)
			clients = append(clients, c)
			// Consumers are faster than producers, so they block.
			repeat(150*time.Millisecond, func() { _ = s.place(ctx, c, fmt.Sprint(ids.Add(1))) })
			repeat(50*time.Millisecond, func() {
				if id, err := c.BLMove(ctx, s.Tag+"queue", s.Tag+"done", "LEFT", "RIGHT", 0).Result(); err == nil {
					s.receive(0, id)
				}
			})
			repeat(50*time.Millisecond, func() {
				for _, stream := range c.XReadGroup(ctx, &redis.XReadGroupArgs{Group: "workers", Consumer: n.name, Streams: []string{s.Tag + "events", ">"}}).Val() {
					for _, e := range stream.Messages {
						s.receive(1, fmt.Sprint(e.Values["id"]))
					}
				}
			})
		}
	}
	return o
}

func (s *shop) place(ctx context.Context, c *redis.Client, id string) error {
	_, err := c.TxPipelined(ctx, func(p redis.Pipeliner) error {
		p.Incr(ctx, s.Tag+"orders")
		p.RPush(ctx, s.Tag+"ledger", id)
		p.RPush(ctx, s.Tag+"queue", id)
		p.XAdd(ctx, &redis.XAddArgs{Stream: s.Tag + "events", Values: []string{"id", id}})
		return nil
	})
	if err == nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.Acked = append(s.Acked, id)
	}
	return err
}

func (s *shop) receive(kind int, id string) {
	s.consumed[kind].Add(1)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.Received[kind] = append(s.Received[kind], id)
}

// more waits until both kinds of blocked clients have received further orders in every shop.
func (o *orders) more() {
	o.t.Helper()
	want := map[*shop][2]int64{}
	for _, s := range o.shops {
		want[s] = [2]int64{s.consumed[0].Load() + 10, s.consumed[1].Load() + 10}
	}
	await(o.t, time.Minute, func() error {
		for s, counts := range want {
			for kind, count := range counts {
				if got := s.consumed[kind].Load(); got < count {
					return fmt.Errorf("%v: consumers of kind %d have received %d orders, want %d", s, kind, got, count)
				}
			}
		}
		return nil
	})
}

// check stops the workload, and checks each shop.
func (o *orders) check(n *node) {
	o.t.Helper()
	o.stop()
	for _, s := range o.shops {
		s.check(o.t, n)
	}
}

// check requires that every transaction is whole, each acknowledged one present once, and none delivered twice.
func (s *shop) check(t *testing.T, n *node) {
	t.Helper()
	c := redisOf(t, n, s.DB)
	await(t, time.Minute, func() error { return c.LLen(t.Context(), s.Tag+"ledger").Err() }) // An executor may have to replay its journal.
	ctx, p := t.Context(), c.TxPipeline()
	count, ledger, events := p.Get(ctx, s.Tag+"orders"), p.LRange(ctx, s.Tag+"ledger", 300, -1), p.XRange(ctx, s.Tag+"events", "-", "+")
	done, queue := p.LRange(ctx, s.Tag+"done", 0, -1), p.LRange(ctx, s.Tag+"queue", 0, -1)
	if _, err := p.Exec(ctx); err != nil {
		t.Fatal(s, err)
	}
	var streamed []string
	for _, e := range events.Val() {
		streamed = append(streamed, fmt.Sprint(e.Values["id"]))
	}
	ids := ledger.Val()
	if queued := append(done.Val(), queue.Val()...); count.Val() != fmt.Sprint(len(ids)) || !slices.Equal(queued, ids) || !slices.Equal(streamed, ids) {
		t.Errorf("%v has %s orders:\nledger %v\nqueue %v\nstream %v", s, count.Val(), ids, queued, streamed)
	}
	times := map[string]int{}
	for _, id := range ids {
		times[id]++
	}
	for _, id := range s.Acked {
		if times[id] != 1 {
			t.Errorf("%v: acknowledged order %s was applied %d times", s, id, times[id])
		}
	}
	for kind, received := range s.Received {
		seen := map[string]bool{}
		for _, id := range received {
			if seen[id] || times[id] != 1 {
				t.Errorf("%v: consumers of kind %d received order %s, which was applied %d times; repeated: %t", s, kind, id, times[id], seen[id])
			}
			seen[id] = true
		}
	}
}

// awaitJournal waits until an executor has claimed keys, and commits that are only in its journal.
func awaitJournal(t *testing.T, nodes []*node) {
	t.Helper()
	positive := regexp.MustCompile(`(?m)^thunderdb_txn_(claimed_keys|journal_bytes) [1-9]`)
	await(t, time.Minute, func() error {
		for _, n := range nodes {
			if len(positive.FindAllString(send(http.MethodGet, n.url("/metrics"), "").body, -1)) == 2 {
				return nil
			}
		}
		return fmt.Errorf("no node has metrics that match %v", positive)
	})
}
