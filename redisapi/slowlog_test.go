package redisapi

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/httpapi"
	"github.com/thunderdb/thunderdb/internal/auth"
)

func TestSlowLogKeepsTheNewestCommands(t *testing.T) {
	t.Parallel()
	ctx, c := t.Context(), dial(t, start(t, newFake(t), Config{}), 3)
	c.Do(ctx, "CONFIG", "SET", "slowlog-log-slower-than", 0, "slowlog-max-len", 2)
	c.Set(ctx, "k", strings.Repeat("x", 200), 0)
	c.Del(ctx, slices.Repeat([]string{"k"}, 40)...)
	log, err := c.SlowLogGet(ctx, -1).Result()
	if err != nil || len(log) != 2 || log[0].ID != log[1].ID+1 ||
		log[0].Args[31] != "... (10 more arguments)" || !strings.HasSuffix(log[1].Args[2], "x... (72 more bytes)") {
		t.Errorf("SLOWLOG GET = %+v, %v; want the newest commands with truncated arguments", log, err)
	}
	c.ConfigSet(ctx, "slowlog-log-slower-than", "-1")
	c.Do(ctx, "SLOWLOG", "RESET")
	if n, err := c.Do(ctx, "SLOWLOG", "LEN").Int(); n != 0 || err != nil {
		t.Errorf("SLOWLOG LEN after RESET = %d, %v; want 0", n, err)
	}
}

func TestSlowLogRevealsNoSecrets(t *testing.T) {
	t.Parallel()
	admin, app := strings.Repeat("a", auth.MinToken), strings.Repeat("b", auth.MinToken)
	var clients httpapi.Clients
	if err := clients.Set(fmt.Appendf(nil, "ops sha256:%x admin read prefix=ops/\napp sha256:%x read write",
		sha256.Sum256([]byte(admin)), sha256.Sum256([]byte(app)))); err != nil {
		t.Fatal(err)
	}
	c := dialRaw(t, "tcp", start(t, newFake(t), Config{Accepts: func(token string) bool { return token == testToken }, Clients: &clients}))
	c.pipeline(t, strings.ReplaceAll("AUTH @;CONFIG SET slowlog-log-slower-than 0;AUTH @;HELLO 2 AUTH default @;ATUH @;CONFIG SET requirepass @;SET private 1", "@", testToken))
	if got := c.do(t, "SLOWLOG", "GET"); strings.Contains(got, testToken) || !strings.Contains(got, "private") {
		t.Errorf("SLOWLOG GET with the cluster token: got %q, want \"private\" but not the token", got)
	}
	c.do(t, "AUTH", admin)
	if got := c.do(t, "SLOWLOG", "GET"); strings.Contains(got, "private") || !strings.Contains(got, "SET") {
		t.Errorf("SLOWLOG GET with a token for a prefix: got %q, want SET but not \"private\"", got)
	}
	if got := c.pipeline(t, "AUTH "+app+";SLOWLOG GET;SLOWLOG RESET;CONFIG SET slowlog-max-len 0;LATENCY RESET"); got != "+OK -NOPERM -NOPERM -NOPERM -NOPERM" {
		t.Errorf("AUTH and 4 admin commands without the permission: got %s, want +OK and 4 times -NOPERM", got)
	}
	expectReplies(t, c, [2]string{"ACL WHOAMI", `\$3~app~`})
}
