package e2e

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
)

// startForCollections starts a node with a Redis port, and waits until it accepts collections.
func startForCollections(t testing.TB, n *node, args ...string) *redis.Client {
	t.Helper()
	n.args = append(append(n.args, "--redis", n.ip+":6379"), args...)
	n.start()
	c := redis.NewClient(&redis.Options{Addr: n.ip + ":6379", ReadTimeout: time.Minute})
	t.Cleanup(func() { c.Close() })
	await(t, time.Minute, func() error { return c.HLen(t.Context(), "missing").Err() })
	return c
}

// Each store serves every type and transactions, and keeps them across a restart. Only Memcached limits
// a collection to one value.
func TestCollectionsOnEveryStore(t *testing.T) {
	t.Parallel()
	for _, store := range backings() {
		t.Run(store.name, func(t *testing.T) {
			t.Parallel()
			n := newNodes(t, 1)[0]
			c := startForCollections(t, n, store.flags(t)...)
			expect := func(want string, args ...any) {
				t.Helper()
				if got := fmt.Sprint(c.Do(t.Context(), args...).Result()); !strings.Contains(got, want) {
					t.Errorf("%v: got %s, want %s", args[:2], got, want)
				}
			}
			expect("2 <nil>", "HSET", "hash", "a", 1, "b", 2)
			expect("2 <nil>", "LPUSH", "list", "a", "b")
			expect("2 <nil>", "SADD", "set", 2, 1)
			expect("2 <nil>", "ZADD", "old", 2.5, "a", 1, "b")
			expect("1 <nil>", "EXPIRE", "old", 3600)
			expect("OK", "RENAME", "old", "zset")
			expect("1 <nil>", "PFADD", "sketch", "a", "b")
			half := strings.Repeat("x", 1<<19)
			large := "2 <nil>"
			if store.name == "memcached" {
				large = "0 <nil>"
				expect("would exceed --max-value", "RPUSH", "list", half, half)
			} else {
				expect(large, "RPUSH", "large", half, half)
			}
			expect("c<nil>", "EVAL", "redis.call('rpush', KEYS[1], 'c') return redis.call('lmove', KEYS[1], KEYS[2], 'right', 'left')", 2, "list", "moved")
			if store.name != "memory" {
				n.restartAs(binary)
				await(t, time.Minute, func() error { return c.Ping(t.Context()).Err() })
			}
			expect(large, "LLEN", "large")
			expect("[moved c]", "BLPOP", "moved", 1)
			expect("map[a:1 b:2]", "HGETALL", "hash")
			expect("[b a]", "LRANGE", "list", 0, -1)
			expect("[1 2]", "SMEMBERS", "set")
			expect("[[b 1] [a 2.5]]", "ZRANGE", "zset", 0, -1, "WITHSCORES")
			expect("2 <nil>", "PFCOUNT", "sketch")
			expect("WRONGTYPE", "GET", "hash")
		})
	}
}
