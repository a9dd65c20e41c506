package server

import (
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/thunderdb/thunderdb/test/testkit/testenv"
)

const (
	ownerToken = "0123456789abcdef0123456789abcdef"
	shopToken  = "fedcba9876543210fedcba9876543210"
)

// runWithShop starts a node on which shopToken may read the prefix shop/, and returns a Redis client
// with all permissions.
func runWithShop(t *testing.T) (*Server, *redis.Client) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "clients")
	if err := os.WriteFile(file, fmt.Appendf(nil, "shop sha256:%x read prefix=shop/", sha256.Sum256([]byte(shopToken))), 0o600); err != nil {
		t.Fatal(err)
	}
	s := run(t, Config{Token: ownerToken, Tokens: file, Listen: Listen{Redis: "127.0.0.1:0"}})
	owner := testenv.NewRedisClient(&redis.Options{Addr: s.RedisAddr(), Password: ownerToken})
	t.Cleanup(func() { owner.Close() })
	return s, owner
}

func TestPrefixTokenLearnsNoKeyCounts(t *testing.T) {
	t.Parallel()
	s, owner := runWithShop(t)
	for _, key := range []string{"a", "b", "c"} { // A transaction would store more than these six bytes.
		if err := owner.Set(t.Context(), key, "1", 0).Err(); err != nil {
			t.Fatal(err)
		}
	}
	ask := func(token, what string) string {
		if section, ok := strings.CutPrefix(what, "INFO "); ok {
			c := testenv.NewRedisClient(&redis.Options{Addr: s.RedisAddr(), Password: token})
			defer c.Close()
			return c.Info(t.Context(), section).Val()
		}
		req, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+s.HTTPAddr()+what, nil)
		req.Header.Set("Authorization", "Bearer "+token)
		req.Close = true
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		body, _ := io.ReadAll(resp.Body)
		return string(body)
	}
	for _, c := range []struct{ what, hidden, shown string }{
		{"INFO keyspace", "db0:keys=3", "# Keyspace"},
		{"INFO everything", "db0:keys=3", "redis_version"},
		{"INFO stats", "evicted_keys", "keyspace_hits"},
		{"/v1/cluster", `"keys":3,"bytes":6`, `"keys":0,"bytes":0`},
		{"/v1/cluster", `"keys":3`, `"counts_hidden":true`},
		{"/metrics", "thunderdb_keys", "thunderdb_ready"},
		{"/metrics", "thunderdb_live_bytes", "thunderdb_store_bytes"},
		{"/metrics", "thunderdb_tombstones", "thunderdb_members"},
		{"/metrics", "thunderdb_bulk_records_total", "thunderdb_http_requests_total"},
	} {
		for tick, late := time.Tick(50*time.Millisecond), time.After(patience); !strings.Contains(ask(ownerToken, c.what), c.hidden); {
			select { // counts are cached
			case <-tick:
			case <-late:
				t.Fatalf("%s lacks %s for the cluster token", c.what, c.hidden)
			}
		}
		if got := ask(shopToken, c.what); strings.Contains(got, c.hidden) || !strings.Contains(got, c.shown) {
			t.Errorf("%s: want %s and not %s in %.1000s", c.what, c.shown, c.hidden, got)
		}
	}
}

func TestPrefixTokenReceivesOnlyItsOwnKeysEvents(t *testing.T) {
	t.Parallel()
	s, owner := runWithShop(t)
	ctx := t.Context()
	owner.ConfigSet(ctx, "notify-keyspace-events", "KEA")
	var checks []func()
	for pattern, want := range map[string][]string{
		"__keyspace@0__:shop/*": {"__keyspace@0__:shop/a set"},
		"__keyspace@*__:*":      {"__keyspace@0__:shop/a set"},
		"__keyevent@0__:set":    {"__keyevent@0__:set shop/a"},
		"__key*":                {"__keyspace@0__:shop/a set", "__keyevent@0__:set shop/a"},
	} {
		expect := expectMessages(t, &redis.Options{Addr: s.RedisAddr(), Password: shopToken}, pattern)
		checks = append(checks, func() { expect(want...) })
	}
	all := expectMessages(t, &redis.Options{Addr: s.RedisAddr(), Password: ownerToken}, "__keyevent@0__:set")
	for _, channel := range []string{"__keys", "__keyspace@0__:shop/a", "__keyevent@0__:set"} { // outside the prefix
		owner.Publish(ctx, channel, "private")
	}
	owner.Set(ctx, "secret", "v", 0)
	all("__keyevent@0__:set private", "__keyevent@0__:set secret")
	owner.Set(ctx, "shop/a", "v", 0)
	for _, check := range checks {
		check()
	}
}
