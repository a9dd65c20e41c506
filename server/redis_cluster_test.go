package server

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/thunderdb/thunderdb/internal/testkit/testenv"
)

// awaitClusterSize waits until each of the nodes lists as many masters.
func awaitClusterSize(t *testing.T, nodes []*sentinelNode) {
	for _, n := range nodes {
		c, _ := redisSession(t, n.Server)
		awaitReply(t, c, fmt.Sprintf("cluster_state:ok*cluster_size:%d*", len(nodes)), "cluster", "info")
	}
}

func TestRedisClusterListingsAddUp(t *testing.T) {
	t.Parallel()
	nodes := runThree(t, Config{RedisCluster: true})
	awaitClusterSize(t, nodes)
	ctx := t.Context()
	c := redis.NewClusterClient(&redis.ClusterOptions{
		Addrs: []string{nodes[1].RedisAddr()}, IdentitySuffix: "cluster",
		DialTimeout: testenv.ClientTimeout, ReadTimeout: testenv.ClientTimeout, WriteTimeout: testenv.ClientTimeout,
	})
	defer c.Close()
	const keys = 100
	var pairs []any
	for i := range keys {
		pairs = append(pairs, i, "v")
	}
	if err := c.MSet(ctx, pairs...).Err(); err != nil {
		t.Fatal(err)
	}
	eventually(t, func() error {
		var scanned, listed atomic.Int64
		err := c.ForEachMaster(ctx, func(ctx context.Context, master *redis.Client) error {
			listed.Add(int64(len(master.Keys(ctx, "*").Val())))
			it := master.Scan(ctx, 0, "", 0).Iterator()
			for it.Next(ctx) {
				scanned.Add(1)
			}
			return it.Err()
		})
		if got := [3]int64{scanned.Load(), listed.Load(), c.DBSize(ctx).Val()}; got != [3]int64{keys, keys, keys} {
			return fmt.Errorf("SCAN, KEYS and DBSIZE add up to %v: %w", got, err)
		}
		return err
	})
	for _, n := range nodes {
		standalone, do := redisSession(t, n.Server)
		awaitReply(t, standalone, "100", "dbsize")
		do("KEYS 42", "[42]")
	}

	last, do := redisSession(t, nodes[2].Server)
	first, cursor := last.Scan(ctx, 0, "", 1).Val()
	id := last.ClusterMyID(ctx).Val()
	do("CLUSTER NODES", "* master - * 0-5460\n*"+id+" "+nodes[2].RedisAddr()+"@0 myself,master - 0 0 0 connected 10922-16383\n")
	awaitReply(t, last, "[]", "keys", "42") // it now counts as a cluster client
	if rest, _ := last.Scan(ctx, cursor, "", 1000).Val(); len(rest) == 0 || len(first) == 0 {
		t.Errorf("a scan in progress returned %d keys, and then %d", len(first), len(rest))
	}
	do("MULTI", "OK")
	do("KEYS 42", "QUEUED")
	do("EXEC", "[[42]]")
	if shards, err := c.ClusterShards(ctx).Result(); len(shards) != 3 || shards[2].Nodes[0].ID != id || shards[2].Slots[0].Start != 10922 {
		t.Errorf("CLUSTER SHARDS: %+v, %v", shards, err)
	}

	if err := c.ForEachMaster(ctx, func(ctx context.Context, master *redis.Client) error { return master.FlushAll(ctx).Err() }); err != nil {
		t.Fatal(err)
	}
	do("EXISTS 1 2 3", "0")
}

func TestOnlyGoRedisClusterClientsAreToldToReload(t *testing.T) {
	t.Parallel()
	nodes := runThree(t, Config{RedisCluster: true})
	awaitClusterSize(t, nodes)
	// Without a QUIT, the last command ends the pipeline. Its key b is in the first node's slots.
	reply := func(lib string, commands ...string) string {
		read := dialLines(t, nodes[0].RedisAddr(), "CLIENT SETINFO LIB-NAME "+lib+";"+strings.Join(commands, ";"))
		replies := read("\n")
		for range commands {
			replies += read("\n")
		}
		return replies
	}
	reply("go-redis", "CLUSTER SLOTS")
	reply("jedis", "CLUSTER SLOTS")
	if got := reply("go-redis", "EXISTS b"); got != "+OK\r\n:0\r\n" {
		t.Errorf("before any failure: %q", got)
	}
	nodes[2].stop()
	awaitClusterSize(t, nodes[:2])
	reply("go-redis", "CLUSTER SLOTS")
	if got, want := reply("go-redis", "INCR b", "INCR b"), "+OK\r\n:1\r\n-ASK 3300 "+nodes[0].RedisAddr()+"\r\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if got := reply("go-redis", "ASKING", "INCR b"); !strings.HasSuffix(got, ":2\r\n") {
		t.Errorf("the repetition got %q", got)
	}
	for _, line := range [][]string{
		{"jedis", "EXISTS b"},
		{"go-redis(standalone)", "EXISTS b"},
		{"go-redis", "EXISTS a", "EXISTS b"},
		{"go-redis", "MULTI", "EXISTS b"},
		{"go-redis", "WATCH b", "EXISTS b"},
	} {
		if got := reply(line[0], line[1:]...); strings.Contains(got, "-") {
			t.Errorf("%q: got %q", line, got)
		}
	}
}
