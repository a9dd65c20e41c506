package redisapi

import (
	"net"
	"strings"
	"testing"
)

// Values move between a redis-server and a node: there by RESTORE, and here by MIGRATE.
func TestValuesMoveToAndFromRedis(t *testing.T) {
	t.Parallel()
	theirs := dialRaw(t, "unix", redisServer(t))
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
		if got := theirs.do(t, "RESTORE", "k", "199000", strings.TrimSuffix(dumped, "\r\n"), "REPLACE"); got != "+OK\r\n" {
			t.Errorf("%.20q: there %q", value, got)
		}
		if got := theirs.do(t, "GET", "k"); !strings.HasSuffix(got, "\r\n"+value+"\r\n") {
			t.Errorf("%.20q: there it is %.40q", value, got)
		}
		if got := theirs.do(t, "MIGRATE", host, port, "k", "0", "10000", "REPLACE"); got != "+OK\r\n" {
			t.Errorf("%.20q: back %q", value, got)
		}
		if got := ours.do(t, "GET", "k"); !strings.HasSuffix(got, "\r\n"+value+"\r\n") {
			t.Errorf("%.20q: then it is %.40q", value, got)
		}
		if got := ours.do(t, "TTL", "k"); len(got) != len(":199\r\n") || got[1] != '1' {
			t.Errorf("%.20q: its time to live is %q", value, got)
		}
	}
}
