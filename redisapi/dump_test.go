package redisapi

import (
	"net"
	"strings"
	"testing"
)

// Values go to redis-server with DUMP and RESTORE, and come back with MIGRATE.
func TestValuesMoveToAndFromRedis(t *testing.T) {
	t.Parallel()
	theirs := dialRaw(t, "tcp", redisServer(t))
	addr := start(t, newFake(t), Config{})
	ours := dialRaw(t, "tcp", addr)
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		t.Fatal(err)
	}
	for _, value := range []string{"", "good morning", "-12", "70000", "99999999999", strings.Repeat("ab", 100), strings.Repeat("abc", 10_000)} {
		ours.do(t, "SET", "k", value)
		dumped := ours.do(t, "DUMP", "k")
		_, dumped, _ = strings.Cut(dumped, "\r\n")
		if got := theirs.do(t, "RESTORE", "k", "19999000", strings.TrimSuffix(dumped, "\r\n"), "REPLACE"); got != "+OK\r\n" {
			t.Errorf("RESTORE of %.20q on Redis: got %q, want +OK", value, got)
		}
		if got := theirs.do(t, "GET", "k"); !strings.HasSuffix(got, "\r\n"+value+"\r\n") {
			t.Errorf("GET on Redis after RESTORE: got %.40q, want %.20q", got, value)
		}
		if got := theirs.do(t, "MIGRATE", host, port, "k", "0", "300000", "REPLACE"); got != "+OK\r\n" {
			t.Errorf("MIGRATE of %.20q from Redis: got %q, want +OK", value, got)
		}
		if got := ours.do(t, "GET", "k"); !strings.HasSuffix(got, "\r\n"+value+"\r\n") {
			t.Errorf("GET after MIGRATE: got %.40q, want %.20q", got, value)
		}
		if got := ours.do(t, "TTL", "k"); len(got) != len(":19999\r\n") || got[1] != '1' {
			t.Errorf("TTL after MIGRATE of %.20q: got %q, want 10000 to 19999", value, got)
		}
	}
}

// Collections in pages can be dumped and restored directly, in a transaction and in a script.
func TestDumpAndRestoreOfCollections(t *testing.T) {
	t.Parallel()
	c := dialRaw(t, "tcp", start(t, newFakeWithPages(t, 1<<10), Config{Value: 2 << 10}))
	for fill, read := range map[string]string{
		"'RPUSH', 'k', i": "LRANGE k 0 -1", "'SADD', 'k', i": "SORT k", "'HSET', 'k', i, i": "HMGET k 1 300",
		"'ZADD', 'k', -i, i": "ZRANGE k 0 -1 WITHSCORES", "'XADD', 'k', i, 'f', i": "XRANGE k - +",
	} {
		for _, size := range []string{"3", "600"} { // the larger payloads exceed the limit of a value
			c.do(t, "EVAL", "redis.call('DEL', 'k'); for i = 1, ARGV[1] do redis.call("+fill+") end", "1", "k", size)
			want := c.do(t, strings.Fields(read)...)
			_, payload, _ := strings.Cut(strings.TrimSuffix(c.do(t, "DUMP", "k"), "\r\n"), "\r\n")
			for _, commands := range [][][]string{
				{{"DEL", "k"}, {"RESTORE", "k", "0", payload}},
				{{"RESTORE", "k", "0", payload, "REPLACE"}},
				{{"DEL", "k"}, {"MULTI"}, {"RESTORE", "k", "0", payload}, {"EXEC"}},
				{{"MULTI"}, {"DEL", "k", "other"}, {"RESTORE", "k", "0", payload}, {"EXEC"}},
				{{"EVAL", "return redis.call('RESTORE', 'k', 0, redis.call('DUMP', 'k'), 'REPLACE')", "1", "k"}},
			} {
				var reply string
				for _, args := range commands {
					reply = c.do(t, args...)
				}
				if got := c.do(t, strings.Fields(read)...); got != want || !strings.HasSuffix(reply, "+OK\r\n") {
					t.Errorf("%s elements, %.20q: got %q, then %s gives %.60q, want %.60q", size, commands, reply, read, got, want)
				}
			}
		}
	}
	if got := c.do(t, "RESTORE", "k", strings.Repeat("1", 3<<10), "payload"); !strings.Contains(got, "maximum allowed size") {
		t.Errorf("RESTORE with an oversized TTL argument: got %q, want \"maximum allowed size\"", got)
	}
}
