package server

import (
	"fmt"
	"regexp"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/thunderdb/thunderdb/test/testkit/testenv"
)

func TestCacheTakesTenTimesItsCapacity(t *testing.T) {
	t.Parallel()
	const capacity, size = 4 << 20, 64 << 10
	ctx, s := t.Context(), run(t, Config{Store: Store{MaxMemory: capacity, Eviction: "allkeys-lfu"}, Listen: Listen{Redis: "127.0.0.1:0"}})
	c := testenv.NewRedisClient(&redis.Options{Addr: s.RedisAddr()})
	defer c.Close()
	for i := range 10 * capacity / size {
		if err := c.Set(ctx, fmt.Sprint(i), make([]byte, size), 0).Err(); err != nil {
			t.Fatalf("write %d: %v", i, err)
		}
	}
	if got, err := c.ConfigGet(ctx, "maxmemory-policy").Result(); got["maxmemory-policy"] != "allkeys-lfu" {
		t.Errorf("CONFIG GET = %v, %v", got, err)
	}
	if info := c.Info(ctx).Val(); !regexp.MustCompile(`(?s)maxmemory_policy:allkeys-lfu.*evicted_keys:[56]\d\d\r`).MatchString(info) {
		t.Errorf("INFO = %s", info)
	}
	status, err := s.first.process.Node.Status(ctx)
	if err != nil || status.Members[0].Eviction != "allkeys-lfu" {
		t.Fatalf("status = %+v, %v", status, err)
	}
	for _, p := range status.Problems {
		if p.Warning != "" {
			t.Errorf("a full cache warns: %s", p.What)
		}
	}
}
