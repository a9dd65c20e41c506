package server

import (
	"crypto/tls"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/thunderdb/thunderdb/internal/base/glob"
	"github.com/thunderdb/thunderdb/internal/network/tlsconn"
	"github.com/thunderdb/thunderdb/internal/store/keyhash"
	"github.com/thunderdb/thunderdb/service/redis/command"
	"github.com/thunderdb/thunderdb/test/testkit/testenv"
)

// With three shards, the keys b, c and a are in the first, second and third.

// runShards starts three nodes with cluster ports, and waits until each is the master of its own shard.
func runShards(t *testing.T, cfg Config) []*sentinelNode {
	cfg.Listen.RedisCluster = "127.0.0.1:0"
	nodes := runThree(t, cfg)
	for _, n := range nodes {
		c := dialPort(t, n.RedisClusterAddr())
		awaitReply(t, c, fmt.Sprintf("*%s@0*master - *%s@0*master - *%s@0*master - *",
			nodes[0].RedisClusterAddr(), nodes[1].RedisClusterAddr(), nodes[2].RedisClusterAddr()), "cluster", "nodes")
		awaitReply(t, c, "[master *", "role")
	}
	return nodes
}

func (n *sentinelNode) standbyAddr() string { return n.first.standby.Addr().String() }

// dialPort returns an open connection that neither retries nor is prompted to reload its map.
func dialPort(t *testing.T, addr string) *redis.Conn {
	pool := testenv.NewRedisClient(&redis.Options{Addr: addr, Protocol: 2, MaxRetries: -1, DisableIdentity: true})
	t.Cleanup(func() { _ = pool.Close() })
	c := pool.Conn()
	awaitReply(t, c, "PONG", "ping")
	return c
}

// expectPipeline sends commands on a new connection, and matches the lines of their replies, joined by spaces.
func expectPipeline(t *testing.T, addr, commands, want string) {
	t.Helper()
	got := strings.ReplaceAll(dialLines(t, addr, commands+";QUIT")(""), "\r\n", " ")
	if !glob.Match([]byte(want+" +OK "), []byte(got)) {
		t.Errorf("%s: got %q, want %q", commands, got, want)
	}
}

// fillShards stores 300 keys, and returns those of each of three shards, sorted.
func fillShards(t *testing.T, n *sentinelNode) (byShard [3][]string) {
	var pairs []any
	for i := range 300 {
		key := fmt.Sprintf("k%03d", i)
		shard := keyhash.SlotRangeOf(keyhash.Slot(key), 3).Index
		byShard[shard] = append(byShard[shard], key)
		pairs = append(pairs, key, "v")
	}
	if err := dialPort(t, n.RedisAddr()).MSet(t.Context(), pairs...).Err(); err != nil {
		t.Fatal(err)
	}
	return byShard
}

func scanPort(t *testing.T, c *redis.Conn, cursor uint64) (keys []string) {
	it := c.Scan(t.Context(), cursor, "", 0).Iterator()
	for it.Next(t.Context()) {
		keys = append(keys, it.Val())
	}
	if it.Err() != nil {
		t.Fatal(it.Err())
	}
	return keys
}

func expectSameKeys(t *testing.T, what string, got, want []string) {
	t.Helper()
	slices.Sort(got)
	if !slices.Equal(got, want) {
		t.Errorf("%s returned %d keys, want the %d of the shard", what, len(got), len(want))
	}
}

func TestClusterPortCoversOnlyItsSlots(t *testing.T) {
	t.Parallel()
	nodes := runShards(t, Config{})
	ctx := t.Context()
	byShard := fillShards(t, nodes[0])
	for i, want := range byShard {
		addr := nodes[i].RedisClusterAddr()
		c := dialPort(t, addr)
		expectSameKeys(t, "KEYS", c.Keys(ctx, "*").Val(), want)
		expectSameKeys(t, "SCAN", scanPort(t, c, 0), want)
		expectSameKeys(t, "the replica", dialPort(t, nodes[(i+1)%3].standbyAddr()).Keys(ctx, "*").Val(), want)
		for _, call := range []string{"('keys', '*')", "('scan', 0, 'count', 1000)[2]"} {
			keys, _ := c.Eval(ctx, "return redis.call"+call, nil).StringSlice()
			expectSameKeys(t, call, keys, want)
		}
		if key := c.RandomKey(ctx).Val(); !slices.Contains(want, key) {
			t.Errorf("RANDOMKEY returned %q, which is not in shard %d", key, i)
		}
		expectPipeline(t, addr, `MULTI;DBSIZE;EVAL "return redis.call('dbsize')" 0;EXEC`, fmt.Sprintf("* :%d :%[1]d", len(want)))
		expectPipeline(t, addr, "EXPIRE "+want[0]+" 9999;INFO keyspace", fmt.Sprintf("* db0:keys=%d,expires=1,*", len(want)))
		expectPipeline(t, nodes[i].RedisAddr(), "DBSIZE", ":300") // The Redis port covers all slots.
	}
	expectPipeline(t, nodes[1].standbyAddr(), "FLUSHALL", "-READONLY *")
	expectPipeline(t, nodes[0].RedisClusterAddr(), "FLUSHALL;DBSIZE;RANDOMKEY", "+OK :0 $-1")
	awaitReply(t, dialPort(t, nodes[0].RedisAddr()), fmt.Sprint(300-len(byShard[0])), "dbsize")
}

func TestShardsOfALargeDatabaseAddUp(t *testing.T) {
	t.Parallel()
	nodes := runShards(t, Config{})
	const share = command.MaxRecount/3 + 1
	pipe := dialPort(t, nodes[0].RedisAddr()).Pipeline()
	for i := range 3 * share {
		pipe.Set(t.Context(), fmt.Sprint(i), "v", 0)
	}
	if _, err := pipe.Exec(t.Context()); err != nil {
		t.Fatal(err)
	}
	for _, n := range nodes {
		awaitReply(t, dialPort(t, n.RedisClusterAddr()), fmt.Sprint(share), "dbsize")
	}
}

func TestClusterPortRoutesCommands(t *testing.T) {
	t.Parallel()
	nodes := runShards(t, Config{})
	first := nodes[0].RedisClusterAddr()
	moved := "-MOVED 15495 " + nodes[2].RedisClusterAddr()
	awaitReply(t, dialPort(t, first), "0", "dbsize") // The masters agree.
	for commands, want := range map[string]string{
		"SET b 1;SET a 1;INCR b;INCR a":              "+OK " + moved + " :2 " + moved,
		"BLPOP a 0":                                  moved,
		"EVAL return 1 a":                            moved,
		"SPUBLISH a m;SSUBSCRIBE a;PUBLISH a m":      moved + " " + moved + " :0",
		"MULTI;GET a;EXEC":                           "+OK " + moved + " -EXECABORT *",
		"WATCH a;MULTI;GET b;EXEC":                   moved + " +OK +QUEUED -EXECABORT *",
		"MSET {b}1 v {b}2 v;MGET b f":                "+OK -CROSSSLOT *",
		"SORT b STORE f":                             "-CROSSSLOT *",
		"SELECT 0;SELECT 1":                          "+OK -ERR SELECT is not allowed in cluster mode",
		"MULTI;SELECT 1;SET {b}3 v;EXEC;EXISTS {b}3": "* -ERR SELECT * :1",
		`EVAL "redis.call('select', 1)" 0`:           "-ERR SELECT is not allowed *",
		"MOVE b 1;COPY b {b}4 DB 1":                  "-ERR MOVE is not allowed * -ERR Copying to another *",
		"SENTINEL MASTERS":                           "-ERR SENTINEL is not available *",
	} {
		expectPipeline(t, first, commands, want)
	}
	expectPipeline(t, first, strings.Repeat("MULTI;INCR b;INCR f;EXEC;", 20)+"EXISTS f", "+OK +QUEUED +QUEUED -CROSSSLOT * :0")
	expectPipeline(t, nodes[0].standbyAddr(), "GET a;READONLY;GET a;DEL a;ROLE", moved+" +OK $-1 "+moved+" * slave *")
	expectPipeline(t, nodes[0].RedisAddr(), "MSET a 1 b 1;CLUSTER SLOTS", "+OK -ERR This instance has cluster support disabled")
}

func TestClientThatIgnoresRedirectionsIsSentToTheReplica(t *testing.T) {
	t.Parallel()
	nodes := runShards(t, Config{})
	c := dialPort(t, nodes[0].RedisClusterAddr())
	awaitReply(t, c, "0", "dbsize") // The masters agree.
	for range 1000 {
		if fmt.Sprint(c.Get(t.Context(), "a").Err()) == "MOVED 15495 "+nodes[0].standbyAddr() {
			return
		}
	}
	t.Error("every redirection named the master")
}

func TestClusterPortsReportEachEventAndSubscriberOnce(t *testing.T) {
	t.Parallel()
	nodes := runShards(t, Config{NotifyKeyspaceEvents: "KA"})
	var readers []func(string) string
	for _, addr := range []string{nodes[0].RedisClusterAddr(), nodes[1].RedisClusterAddr(), nodes[0].standbyAddr(), nodes[1].RedisAddr()} {
		read := dialLines(t, addr, "PSUBSCRIBE __keyspace*;SUBSCRIBE news;PING")
		read("pong")
		readers = append(readers, read)
	}
	for addr, want := range map[string]int{
		nodes[0].RedisClusterAddr(): 1, nodes[1].RedisClusterAddr(): 2, nodes[2].RedisClusterAddr(): 0,
		nodes[0].standbyAddr(): 1, nodes[1].standbyAddr(): 0, nodes[2].RedisAddr(): 4,
	} {
		expectPipeline(t, addr, "PUBSUB NUMSUB news;PUBSUB NUMPAT", fmt.Sprintf("* news :%d :%d", want, min(want, 1)))
	}
	// The events of one transaction arrive in order, so a wrong one would precede the last.
	expectPipeline(t, nodes[0].RedisAddr(), "MULTI;SELECT 1;MSET a 1 b 1 c 1;SELECT 0;MSET a 1 b 1 c 1;DEL a b c;EXEC", "* :3")
	for i, key := range []string{"b", "c", "a"} {
		got := readers[i]("del\r\n")
		if strings.Count(got, "pmessage") != 2 || strings.Count(got, "@0__:"+key) != 2 {
			t.Errorf("the subscriber of the shard of %s got %q", key, got)
		}
	}
}

func TestClusterCursorSurvivesFailover(t *testing.T) {
	t.Parallel()
	nodes := runShards(t, Config{})
	ctx := t.Context()
	byShard := fillShards(t, nodes[0])
	first := dialPort(t, nodes[0].RedisClusterAddr())
	keys, cursor := dialPort(t, nodes[2].RedisClusterAddr()).Scan(ctx, 0, "", 0).Val()
	expectPipeline(t, nodes[1].RedisClusterAddr(), fmt.Sprint("SCAN ", cursor), "-ERR invalid cursor: *")

	nodes[2].stop()
	awaitReply(t, first, "MOVED 15495 "+nodes[0].standbyAddr(), "get", "a")
	keys = append(keys, scanPort(t, dialPort(t, nodes[0].standbyAddr()), cursor)...)
	expectSameKeys(t, "a scan across a failover", keys, byShard[2])
	expectSameKeys(t, "another master", first.Keys(ctx, "*").Val(), byShard[0])
}

func TestReshardingFailsOlderListings(t *testing.T) {
	t.Parallel()
	nodes := runShards(t, Config{})
	fillShards(t, nodes[0])
	first := dialPort(t, nodes[0].RedisClusterAddr())
	_, cursor := first.Scan(t.Context(), 0, "", 0).Val()
	added, err := New(Config{
		Name: "n4", Listen: Listen{RedisCluster: "127.0.0.1:0"},
		Cluster: Cluster{Join: []string{nodes[0].GossipAddr()}}, Store: Store{Discard: true},
	})
	if err != nil {
		t.Fatal(err)
	}
	runUntil(t, added)
	awaitReply(t, first, "CLUSTERDOWN a node was added or removed*", "keys", "*")
	awaitReply(t, first, "ERR invalid cursor: *", "scan", cursor)
}

func TestClusterPortsAloneHaveTLSTokensAndAdvertisedAddresses(t *testing.T) {
	t.Parallel()
	dir := tlsconn.CertDir(t.TempDir())
	if err := errors.Join(dir.MakeCA(), dir.MakeNode("node", []string{"127.0.0.1"})); err != nil {
		t.Fatal(err)
	}
	files := dir.Files("node")
	ca, err := files.ReadCA()
	if err != nil {
		t.Fatal(err)
	}
	const token = "0123456789abcdef"
	s, err := New(Config{
		Token: token, TLS: TLS{CA: files.CA, Cert: files.Cert, Key: files.Key},
		Listen: Listen{RedisCluster: "127.0.0.1:0", RedisClusterAdvertise: "localhost:1", RedisStandbyAdvertise: ":2"},
	})
	if err != nil {
		t.Fatal(err)
	}
	runUntil(t, s)
	if err := s.AwaitReady(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got := s.first.announced.cluster.Standby; got != "localhost:2" {
		t.Errorf("the standby port is advertised as %s", got)
	}
	for addr, want := range map[string]string{s.RedisClusterAddr(): "0", s.first.standby.Addr().String(): "MOVED 15495 localhost:1"} {
		pool := testenv.NewRedisClient(&redis.Options{Addr: addr, Protocol: 2, TLSConfig: &tls.Config{RootCAs: ca}})
		t.Cleanup(func() { _ = pool.Close() })
		c := pool.Conn()
		awaitReply(t, c, "NOAUTH *", "exists", "a")
		awaitReply(t, c, "OK", "auth", token)
		awaitReply(t, c, want, "exists", "a")
	}
}
