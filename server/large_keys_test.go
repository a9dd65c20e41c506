package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/client"
)

// awaitLargeKeys waits until a node lists exactly some keys, each as "db key type elements".
func awaitLargeKeys(t *testing.T, s *Server, want ...string) (keys []client.LargeKey, scanned float64) {
	t.Helper()
	eventually(t, func() error {
		keys, scanned = s.first.large.Largest(t.Context(), nil, 10)
		var got []string
		for _, key := range keys {
			got = append(got, fmt.Sprint(key.DB, " ", key.Key, " ", key.Type, " ", key.Elements))
		}
		if !slices.Equal(got, want) {
			return fmt.Errorf("the largest keys are %q, want %q", got, want)
		}
		return nil
	})
	return keys, scanned
}

func TestLargeKeysFollowWritesInACluster(t *testing.T) {
	t.Parallel()
	first := run(t, Config{Name: "a", Listen: Listen{Redis: "127.0.0.1:0"}})
	second := run(t, Config{Name: "b", Cluster: Cluster{Join: []string{first.GossipAddr()}}})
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
	keys, _ := awaitLargeKeys(t, second, "7 hash hash 400", "0 text string 0", "0 events stream 10", "7 scripted string 0")
	if size := keys[0].Bytes; size < 400_000 || size > 440_000 {
		t.Errorf("the hash has %d bytes, want those of its pages", size)
	}

	do("FLUSHDB", "OK")
	mustCommand(t, second, "DEL", "text")
	mustCommand(t, second, "XTRIM", "events", "MAXLEN", "6")
	awaitLargeKeys(t, second, "0 events stream 6")
}

func TestOldLargeKeysAndWriteLatencyOnDisk(t *testing.T) {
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
	eventually(t, func() error {
		if _, scanned := awaitLargeKeys(t, s, "0 old string 0"); scanned != 1 {
			return fmt.Errorf("scanned %v of the store", scanned)
		}
		return nil
	})
	eventually(t, func() error {
		resp, err := http.Get("http://" + s.HTTPAddr() + "/metrics")
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		text, err := io.ReadAll(resp.Body)
		if !regexp.MustCompile(`\nthunderdb_store_write_latency_seconds [0.]*[1-9]`).Match(text) {
			return errors.Join(err, errors.New("the metrics have no write latency above 0"))
		}
		return nil
	})
}
