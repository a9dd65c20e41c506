package server

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/client"
)

// awaitLargeKeys waits until GET /v1/top lists exactly some keys, each as "db key type elements".
func awaitLargeKeys(t *testing.T, c *client.Client, want ...string) (top *client.Top) {
	t.Helper()
	eventually(t, func() (err error) {
		if top, err = c.Top(t.Context(), 0); err != nil {
			return err
		}
		var got []string
		for _, key := range top.LargeKeys {
			got = append(got, fmt.Sprint(key.DB, " ", key.Key, " ", key.Type, " ", key.Elements))
		}
		if !slices.Equal(got, want) {
			return fmt.Errorf("the largest keys are %q, want %q", got, want)
		}
		return nil
	})
	return top
}

func TestTopFollowsLargeKeysInACluster(t *testing.T) {
	t.Parallel()
	first := run(t, Config{Name: "a", Listen: Listen{Redis: "127.0.0.1:0"}})
	second := run(t, Config{Name: "b", Cluster: Cluster{Join: []string{first.GossipAddr()}}})
	c := httpClient(t, second.HTTPAddr())
	_, do := redisSession(t, first)
	value := strings.Repeat("v", 1000)

	wantHTTP(t, second, "PUT", "/v1/kv/text", strings.Repeat(value, 20), 201, "")
	for range 10 {
		do("XADD events * field "+value, "*-*")
	}
	do("SELECT 7", "OK")
	for _, prefix := range []string{"a", "b"} {
		do("HSET hash "+strings.Join(numbered(prefix, 200), " "+value+" ")+" "+value, "200")
	}
	do("EVAL redis.call('SET',KEYS[1],ARGV[1]:rep(5));return(1) 1 scripted "+value, "1")
	top := awaitLargeKeys(t, c, "7 hash hash 400", "0 text string 0", "0 events stream 10", "7 scripted string 0")
	if size := top.LargeKeys[0].Bytes; size < 400_000 || size > 440_000 {
		t.Errorf("the hash has %d bytes, want those of its pages", size)
	}

	do("FLUSHDB", "OK")
	mustCommand(t, second, "DEL", "text")
	mustCommand(t, second, "XTRIM", "events", "MAXLEN", "6")
	awaitLargeKeys(t, c, "0 events stream 6")
}

func TestTopCountsOnlyTheEntriesOfAStream(t *testing.T) {
	t.Parallel()
	s := run(t, Config{Name: "a", Listen: Listen{Redis: "127.0.0.1:0"}})
	_, do := redisSession(t, s)
	const fill = `for i = 1, ARGV[1] do redis.call('XADD', KEYS[1], '*', 'n', string.rep('v', ARGV[2])) end`
	mustCommand(t, s, "EVAL", fill, "1", "inline", "5", "1000")
	mustCommand(t, s, "EVAL", fill, "1", "paged", "500", "1000")
	for _, key := range []string{"inline", "paged"} {
		mustCommand(t, s, "XGROUP", "CREATE", key, "group", "0")
		mustCommand(t, s, "XREADGROUP", "GROUP", "group", "consumer", "COUNT", "3", "STREAMS", key, ">")
	}
	do("MOVE paged 7", "1")
	do("SET tiny 2", "OK")
	awaitLargeKeys(t, httpClient(t, s.HTTPAddr()), "7 paged stream 500", "0 inline stream 5")

	// A hash needs the cluster only until its expired fields are removed, which is too short to observe through top.
	mustCommand(t, s, "HSET", "hash", "a", "1", "b", "2")
	hash := client.LargeKey{KeyName: client.KeyName{Key: "hash"}, Type: "hash"}
	if got := s.current.Load().process.Service.Top.Length(t.Context(), hash); got != 2 {
		t.Errorf("the hash has %d fields, want 2", got)
	}
}

func TestTopFindsOldKeysAndWriteLatencyOnDisk(t *testing.T) {
	t.Parallel()
	cfg := Config{Name: "a", Store: Store{URL: "disk:" + t.TempDir()}}
	start := func() (*Server, context.CancelFunc) {
		s, err := New(cfg)
		if err != nil {
			t.Fatal(err)
		}
		stop := runUntil(t, s)
		if err := s.AwaitReady(t.Context()); err != nil {
			t.Fatal(err)
		}
		return s, stop
	}
	s, stop := start()
	mustCommand(t, s, "SET", "old", strings.Repeat("v", 10_000))
	stop()

	s, _ = start()
	c := httpClient(t, s.HTTPAddr())
	eventually(t, func() error {
		if load := awaitLargeKeys(t, c, "0 old string 0").Nodes[0]; load.Scanned != 1 || load.StoreWriteMillis <= 0 {
			return fmt.Errorf("got %+v, want a complete scan and a write latency", load)
		}
		return nil
	})
	wantHTTP(t, s, "GET", "/metrics", "", 200, "\nthunderdb_store_write_latency_seconds ")
}
