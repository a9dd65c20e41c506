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

	"github.com/thunderdb/thunderdb/internal/vocab/feature"
)

// The data and the workloads that releases have supported since 85f0f7e.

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
		args = append(args, commandOf(fmt.Sprintf(element, i, strings.Repeat("x", 4000)))...)
	}
	return args
}

// samples are commands that store data, and commands that read all of it.
type samples struct {
	writes [][]any
	reads  []string
}

func (s *samples) write(lines ...string) {
	for _, line := range lines {
		s.writes = append(s.writes, commandOf(line))
	}
}

// collectionsOf returns samples of every type and format of a release, small and large.
func collectionsOf(r *release) samples {
	s := samples{
		writes: [][]any{
			largeCommand("RPUSH large-list", "%d%s"), largeCommand("ZADD large-zset", "%d %[1]d%s"), largeCommand("HSET large-hash", "%d %s"),
		},
		reads: []string{
			"GET string", "HGETALL hash", "PEXPIRETIME hash", "LRANGE list 0 -1", "SORT set ALPHA", "ZRANGE zset 0 -1 WITHSCORES", "PFCOUNT hll",
			"XRANGE stream - +", "XPENDING stream group", "LRANGE large-list 0 -1", "ZRANGE large-zset 0 -1 WITHSCORES", "HLEN large-hash", "HGET large-hash 299",
		},
	}
	s.write("HSET hash f v", "EXPIRE hash 3600", "RPUSH list a b", "SADD set a b", "ZADD zset 1.5 a", "PFADD hll a b c",
		"XADD stream 1-1 f v", "XADD stream 2-1 f w", "XGROUP CREATE stream group 0", "XREADGROUP GROUP group consumer COUNT 1 STREAMS stream >")
	if r.has(feature.FieldExpiry) {
		s.writes = append(s.writes, largeCommand("HSET {c}large-fields", "%d %s"))
		s.write("HEXPIRE {c}large-fields 3600 FIELDS 2 0 299", "HSET fields f v g w", "HEXPIRE fields 3600 FIELDS 1 f")
		s.reads = append(s.reads, "HPEXPIRETIME {c}large-fields FIELDS 3 0 1 299", "HMGET {c}large-fields 0 1 299", "HLEN {c}large-fields",
			"HPEXPIRETIME fields FIELDS 2 f g", "HMGET fields f g")
	}
	if r.has(feature.Geo) {
		s.write("GEOADD places 13.4 52.5 berlin")
		s.reads = append(s.reads, "GEOPOS places berlin")
	}
	return s
}

// writeCollections stores a release's samples in two databases. It returns a check that a node
// serves them unchanged.
func writeCollections(t *testing.T, n *node, r *release) func(*node) {
	t.Helper()
	s := collectionsOf(r)
	read := func(n *node) (all []string) {
		for _, db := range []int{0, 3} {
			c := redisOf(t, n, db)
			for _, line := range s.reads {
				all = append(all, fmt.Sprint(db, " ", line, ": ", doRedis(t, c, commandOf(line)...)))
			}
		}
		return all
	}
	for _, db := range []int{0, 3} {
		c := redisOf(t, n, db)
		await(t, time.Minute, func() error { return c.HLen(t.Context(), "missing").Err() })
		doRedis(t, c, "SET", "string", db)
		for _, command := range s.writes {
			doRedis(t, c, command...)
		}
	}
	want := read(n)
	return func(n *node) {
		t.Helper()
		for i, got := range read(n) {
			if got != want[i] {
				t.Errorf("got %.200q, want %.200q", got, want[i])
			}
		}
	}
}

// shop is one group of keys: a hash tag, or the untagged keys of a database.
type shop struct {
	db  int
	tag string

	consumed [2]atomic.Int64 // from the queue and from the stream
	mu       sync.Mutex      // guards what follows
	acked    []string
	received [2][]string
}

func (s *shop) String() string { return fmt.Sprintf("shop %q in database %d", s.tag, s.db) }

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
	shops := []*shop{{}, {db: 1}, {tag: "{a}"}, {tag: "{b}"}}
	for _, s := range shops {
		first := redisOf(t, nodes[0], s.db)
		await(t, time.Minute, func() error { return first.HLen(t.Context(), "missing").Err() })
		doRedis(t, first, largeCommand("RPUSH "+s.tag+"ledger", "padding%d%s")...)
		doRedis(t, first, "XGROUP", "CREATE", s.tag+"events", "workers", 0, "MKSTREAM")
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
			c := redisOf(t, n, s.db)
			clients = append(clients, c)
			// Consumers are faster than producers, so they block.
			repeat(150*time.Millisecond, func() { s.place(ctx, c, fmt.Sprint(ids.Add(1))) })
			repeat(50*time.Millisecond, func() {
				if id, err := c.BLMove(ctx, s.tag+"queue", s.tag+"done", "LEFT", "RIGHT", 0).Result(); err == nil {
					s.receive(0, id)
				}
			})
			repeat(50*time.Millisecond, func() {
				for _, stream := range c.XReadGroup(ctx, &redis.XReadGroupArgs{Group: "workers", Consumer: n.name, Streams: []string{s.tag + "events", ">"}}).Val() {
					for _, e := range stream.Messages {
						s.receive(1, fmt.Sprint(e.Values["id"]))
					}
				}
			})
		}
	}
	return o
}

func (s *shop) place(ctx context.Context, c *redis.Client, id string) {
	_, err := c.TxPipelined(ctx, func(p redis.Pipeliner) error {
		p.Incr(ctx, s.tag+"orders")
		p.RPush(ctx, s.tag+"ledger", id)
		p.RPush(ctx, s.tag+"queue", id)
		p.XAdd(ctx, &redis.XAddArgs{Stream: s.tag + "events", Values: []string{"id", id}})
		return nil
	})
	if err == nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.acked = append(s.acked, id)
	}
}

func (s *shop) receive(kind int, id string) {
	s.consumed[kind].Add(1)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.received[kind] = append(s.received[kind], id)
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
	ctx, p := t.Context(), redisOf(t, n, s.db).TxPipeline()
	count, ledger, events := p.Get(ctx, s.tag+"orders"), p.LRange(ctx, s.tag+"ledger", 300, -1), p.XRange(ctx, s.tag+"events", "-", "+")
	done, queue := p.LRange(ctx, s.tag+"done", 0, -1), p.LRange(ctx, s.tag+"queue", 0, -1)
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
	for _, id := range s.acked {
		if times[id] != 1 {
			t.Errorf("%v: acknowledged order %s was applied %d times", s, id, times[id])
		}
	}
	for kind, received := range s.received {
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
