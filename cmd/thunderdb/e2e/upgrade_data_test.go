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

// writeCollections stores every type, small and large, in two databases. It returns a check that a
// node serves them unchanged.
func writeCollections(t *testing.T, n *node) func(*node) {
	t.Helper()
	read := func(n *node) (all []string) {
		for _, db := range []int{0, 3} {
			c := redisOf(t, n, db)
			for _, line := range []string{
				"GET string", "HGETALL hash", "PEXPIRETIME hash", "LRANGE list 0 -1", "SORT set ALPHA", "ZRANGE zset 0 -1 WITHSCORES", "PFCOUNT hll",
				"XRANGE stream - +", "XPENDING stream group", "LRANGE large-list 0 -1", "ZRANGE large-zset 0 -1 WITHSCORES", "HLEN large-hash", "HGET large-hash 299",
			} {
				all = append(all, fmt.Sprint(db, " ", line, ": ", doRedis(t, c, commandOf(line)...)))
			}
		}
		return all
	}
	for _, db := range []int{0, 3} {
		c := redisOf(t, n, db)
		await(t, time.Minute, func() error { return c.HLen(t.Context(), "missing").Err() })
		for _, line := range []string{
			fmt.Sprint("SET string ", db), "HSET hash f v", "EXPIRE hash 3600", "RPUSH list a b", "SADD set a b", "ZADD zset 1.5 a", "PFADD hll a b c",
			"XADD stream 1-1 f v", "XADD stream 2-1 f w", "XGROUP CREATE stream group 0", "XREADGROUP GROUP group consumer COUNT 1 STREAMS stream >",
		} {
			doRedis(t, c, commandOf(line)...)
		}
		doRedis(t, c, largeCommand("RPUSH large-list", "%d%s")...)
		doRedis(t, c, largeCommand("ZADD large-zset", "%d %[1]d%s")...)
		doRedis(t, c, largeCommand("HSET large-hash", "%d %s")...)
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

// orders is a workload of transactions and blocked clients, through every node. Each transaction
// adds one ID to a large list, a queue and a stream, and counts it.
type orders struct {
	t    *testing.T
	stop func()

	consumed [2]atomic.Int64 // from the queue and from the stream
	mu       sync.Mutex      // guards acked
	acked    []string
}

func startOrders(t *testing.T, nodes []*node) *orders {
	t.Helper()
	first := redisOf(t, nodes[0], 0)
	doRedis(t, first, largeCommand("RPUSH ledger", "padding%d%s")...)
	doRedis(t, first, commandOf("XGROUP CREATE events workers 0 MKSTREAM")...)
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	var clients []*redis.Client
	var ids atomic.Int64
	o := &orders{t: t, stop: sync.OnceFunc(func() {
		cancel()
		for _, c := range clients {
			c.Close() // interrupts blocked commands
		}
		running.Wait()
	})}
	t.Cleanup(o.stop)
	repeat := func(step func()) { // errors are expected while a node restarts
		running.Go(func() {
			for tick := time.Tick(50 * time.Millisecond); ctx.Err() == nil; <-tick {
				step()
			}
		})
	}
	for _, n := range nodes {
		c := redisOf(t, n, 0)
		clients = append(clients, c)
		repeat(func() { o.place(ctx, c, fmt.Sprint(ids.Add(1))) })
		for i, line := range []string{"BLMOVE queue done LEFT RIGHT 0", "XREADGROUP GROUP workers " + n.name + " BLOCK 0 STREAMS events >"} {
			repeat(func() {
				if c.Do(ctx, commandOf(line)...).Err() == nil {
					o.consumed[i].Add(1)
				}
			})
		}
	}
	return o
}

func (o *orders) place(ctx context.Context, c *redis.Client, id string) {
	_, err := c.TxPipelined(ctx, func(p redis.Pipeliner) error {
		p.Incr(ctx, "orders")
		p.RPush(ctx, "ledger", id)
		p.RPush(ctx, "queue", id)
		p.XAdd(ctx, &redis.XAddArgs{Stream: "events", Values: []string{"id", id}})
		return nil
	})
	if err == nil {
		o.mu.Lock()
		defer o.mu.Unlock()
		o.acked = append(o.acked, id)
	}
}

// more waits until both kinds of blocked clients have received further orders.
func (o *orders) more() {
	o.t.Helper()
	for i := range o.consumed {
		want := o.consumed[i].Load() + 10
		await(o.t, time.Minute, func() error {
			if got := o.consumed[i].Load(); got < want {
				return fmt.Errorf("consumers of kind %d were served %d times, want %d", i, got, want)
			}
			return nil
		})
	}
}

// check stops the workload. Every transaction must be whole, and each acknowledged one present once.
func (o *orders) check(n *node) {
	t := o.t
	t.Helper()
	o.stop()
	ctx, p := t.Context(), redisOf(t, n, 0).TxPipeline()
	count, ledger, events := p.Get(ctx, "orders"), p.LRange(ctx, "ledger", 300, -1), p.XRange(ctx, "events", "-", "+")
	done, queue := p.LRange(ctx, "done", 0, -1), p.LRange(ctx, "queue", 0, -1)
	if _, err := p.Exec(ctx); err != nil {
		t.Fatal(err)
	}
	var streamed []string
	for _, e := range events.Val() {
		streamed = append(streamed, fmt.Sprint(e.Values["id"]))
	}
	ids := ledger.Val()
	if queued := append(done.Val(), queue.Val()...); count.Val() != fmt.Sprint(len(ids)) || !slices.Equal(queued, ids) || !slices.Equal(streamed, ids) {
		t.Errorf("%s orders:\nledger %v\nqueue %v\nstream %v", count.Val(), ids, queued, streamed)
	}
	times := map[string]int{}
	for _, id := range ids {
		times[id]++
	}
	for _, id := range o.acked {
		if times[id] != 1 {
			t.Errorf("acknowledged order %s was applied %d times", id, times[id])
		}
	}
}

// awaitJournal waits until the executor has claimed keys, and commits that are only in its journal.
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
