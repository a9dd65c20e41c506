package redisapi

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/redis/go-redis/v9"

	"github.com/thunderdb/thunderdb/httpapi"
	"github.com/thunderdb/thunderdb/internal/budget"
	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/service/redis/command"
	"github.com/thunderdb/thunderdb/test/testkit/fakenode"
	"github.com/thunderdb/thunderdb/test/testkit/testenv"
)

const testToken = "0123456789abcdef"

func TestGoRedisClientWorksOverRESP2AndRESP3(t *testing.T) {
	t.Parallel()
	for _, protocol := range []int{2, 3} {
		ctx := t.Context()
		began := time.Now()
		now := func() time.Time { return began } // so that TTLs are exact
		c := dial(t, start(t, newFakeWith(t, fakenode.Options{Now: now}), Config{Now: now}), protocol)
		for _, step := range []struct {
			cmd  redis.Cmder
			want string
		}{
			{c.Set(ctx, "k", "v", time.Minute), "OK"},
			{c.Get(ctx, "k"), "v"},
			{c.Get(ctx, "none"), "redis: nil"},
			{c.SetNX(ctx, "k", "w", 0), "false"},
			{c.SetNX(ctx, "lock", "me", time.Minute), "true"},
			{c.TTL(ctx, "lock"), "1m0s"},
			{c.Expire(ctx, "k", time.Hour), "true"},
			{c.TTL(ctx, "k"), "1h0m0s"},
			{c.Persist(ctx, "k"), "true"},
			{c.Incr(ctx, "n"), "1"},
			{c.IncrBy(ctx, "n", 41), "42"},
			{c.IncrByFloat(ctx, "n", 0.5), "42.5"},
			{c.Incr(ctx, "k"), "ERR value is not an integer or out of range"},
			{c.MSet(ctx, "a", 1, "b", 2), "OK"},
			{c.MGet(ctx, "a", "none", "b"), "[1 <nil> 2]"},
			{c.Exists(ctx, "a", "b", "none", "a"), "3"},
			{c.Del(ctx, "a", "b", "none"), "2"},
			{c.Type(ctx, "k"), "string"},
			{c.BitField(ctx, "bits", "SET", "u8", 0, 255, "OVERFLOW", "FAIL", "INCRBY", "u8", 0, 1), "[0 0]"},
		} {
			_, got, _ := strings.Cut(step.cmd.String(), ": ")
			if err := step.cmd.Err(); err != nil {
				got = err.Error()
			}
			if got != step.want {
				t.Errorf("RESP%d: %v: %q, want %q", protocol, step.cmd.Args(), got, step.want)
			}
		}
	}
}

func TestPipelinesRunInBatchesAndReplyInOrder(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	c := dialRaw(t, "tcp", start(t, f, Config{}))
	if _, err := io.WriteString(c, "SET a 1\r\nINCR a\r\nGET b\r\nnosuch\r\nSET b x EX 100\r\nMGET a b\r\nDEL a b c\r\nGET a\r\nPING\r\n"); err != nil {
		t.Fatal(err)
	}
	var got []string
	for range 9 {
		got = append(got, c.reply(t))
	}
	want := []string{
		"+OK\r\n", ":2\r\n", "$-1\r\n", "-ERR unknown command 'nosuch', with args beginning with: \r\n", "+OK\r\n",
		"*2\r\n$1\r\n2\r\n$1\r\nx\r\n", ":2\r\n", "$-1\r\n", "+PONG\r\n",
	}
	if !slices.Equal(got, want) {
		t.Errorf("replies: %q, want %q", got, want)
	}
	if !slices.Equal(f.batches, []int{2, 2, 1}) { // MGET and DEL go to the transaction layer.
		t.Errorf("the pipeline reached the node in batches of %v, want [2 2 1]", f.batches)
	}
}

// A client that sends more than fits into all buffers before it reads gets all replies.
func TestPipelinesAreReadWhileNobodyReadsReplies(t *testing.T) {
	t.Parallel()
	c := dialRaw(t, "tcp", start(t, newFake(t), Config{}))
	const count, size = 2000, 10_000 // a kernel buffers some 6 MB in each direction
	text := strings.Repeat("x", size)
	one := fmt.Sprintf("*2\r\n$4\r\nECHO\r\n$%d\r\n%s\r\n", size, text)
	if _, err := io.WriteString(c, strings.Repeat(one, count)); err != nil {
		t.Fatal(err)
	}
	for i := range count {
		if got := c.reply(t); got != fmt.Sprintf("$%d\r\n%s\r\n", size, text) {
			t.Fatalf("ECHO %d: got %.60q, want its argument of %d bytes", i, got, size)
		}
	}
}

func TestCommandsRequireAuthenticationAndPermission(t *testing.T) {
	t.Parallel()
	const reader, writer = "fedcba9876543210fedcba9876543210", "00112233445566778899aabbccddeeff"
	var clients httpapi.Clients
	if err := clients.Set(fmt.Appendf(nil, "app sha256:%x read prefix=app/\nlog sha256:%x write",
		sha256.Sum256([]byte(reader)), sha256.Sum256([]byte(writer)))); err != nil {
		t.Fatal(err)
	}
	addr := start(t, newFake(t), Config{Accepts: func(shown string) bool { return shown == testToken }, Clients: &clients})
	for _, steps := range [][][2]string{
		{
			{"GET a", "-NOAUTH Authentication required.\r\n"},
			{"PING", "-NOAUTH Authentication required.\r\n"},
			{"AUTH wrong", "-WRONGPASS invalid username-password pair or user is disabled.\r\n"},
			{"AUTH somebody " + testToken, "-WRONGPASS invalid username-password pair or user is disabled.\r\n"},
			{"GET a", "-NOAUTH Authentication required.\r\n"},
			{"AUTH " + testToken, "+OK\r\n"},
			{"GET a", "$-1\r\n"},
		},
		{{"AUTH default " + testToken, "+OK\r\n"}, {"GET a", "$-1\r\n"}},
		{
			{"AUTH other " + reader, "-WRONGPASS invalid username-password pair or user is disabled.\r\n"},
			{"AUTH app " + reader, "+OK\r\n"},
			{"GET app/a", "$-1\r\n"},
			{"SET app/a 1", "-NOPERM client app lacks the write permission\r\n"},
			{"INCR app/a", "-NOPERM client app lacks the write permission\r\n"},
			{"MGET app/a b", "-NOPERM client app may only use keys that begin with \"app/\"\r\n"},
			{"KEYS *", "-NOPERM client app may only list keys that begin with \"app/\": ask for that prefix\r\n"},
			{"FLUSHALL", "-NOPERM client app may only list keys that begin with \"app/\": ask for that prefix\r\n"},
			{"KEYS app/*", "*0\r\n"},
			{"CLIENT KILL TYPE normal", "-NOPERM client app lacks the admin permission\r\n"},
			{"CLIENT UNBLOCK 1", "-NOPERM client app lacks the admin permission\r\n"},
			{"CONFIG RESETSTAT", "-NOPERM client app lacks the admin permission\r\n"},
		},
		{
			{"AUTH " + writer, "+OK\r\n"},
			{"SET b 1", "+OK\r\n"},
			{"SET b 2 EX 60", "+OK\r\n"},
			{"SETEX b 100 3", "+OK\r\n"},
			{"SET b 3 GET", "-NOPERM client log lacks the read permission\r\n"},
			{"CLIENT TRACKING on BCAST", "-NOPERM client log lacks the read permission\r\n"},
			{"GETDEL b", "-NOPERM client log lacks the read permission\r\n"},
			{"MULTI", "+OK\r\n"},
			{"GET b", "+QUEUED\r\n"},
			{"EXEC", "-NOPERM client log lacks the read permission\r\n"},
			{"DEL b", ":1\r\n"},
		},
		{{"GET a\r\nGET b", "-NOAUTH Authentication required.\r\n"}},
		{{"*2\r\n$3\r\nGET\r\n$20000", "-ERR Protocol error: unauthenticated bulk length\r\n"}},
	} {
		c := dialRaw(t, "tcp", addr)
		for _, step := range steps {
			if _, err := io.WriteString(c, step[0]+"\r\n"); err != nil {
				t.Fatal(err)
			}
			if got := c.reply(t); got != step[1] {
				t.Errorf("%s: %q, want %q", step[0], got, step[1])
			}
		}
	}
	right := testenv.NewRedisClient(&redis.Options{Addr: addr, Password: testToken, PoolSize: 1})
	defer right.Close()
	if err := right.Set(t.Context(), "a", 1, 0).Err(); err != nil {
		t.Errorf("SET after authenticating with HELLO: got %v, want success", err)
	}
}

// A narrower prefix counts as a revocation. The clients are disconnected even if they are idle.
func TestRevokingATokenOrPermissionDisconnectsOnlyItsClients(t *testing.T) {
	t.Parallel()
	var clients httpapi.Clients
	set := func(rights ...string) {
		var text strings.Builder
		for i, right := range rights {
			fmt.Fprintf(&text, "c%d sha256:%x %s\n", i, sha256.Sum256([]byte(strings.Repeat(fmt.Sprint(i), 32))), right)
		}
		if err := clients.Set([]byte(text.String())); err != nil {
			t.Fatal(err)
		}
	}
	set("read", "read write", "read prefix=app/", "read")
	addr := start(t, newFake(t), Config{Accepts: func(string) bool { return false }, Clients: &clients})
	var conns []*raw
	for i := range 4 {
		c := dialRaw(t, "tcp", addr)
		if got := c.do(t, "AUTH", strings.Repeat(fmt.Sprint(i), 32)); got != "+OK\r\n" {
			t.Fatalf("AUTH of client %d: got %q, want +OK", i, got)
		}
		conns = append(conns, c)
	}
	set("read", "read", "read prefix=app/public/")
	for i, c := range conns[1:] {
		_ = c.SetReadDeadline(time.Now().Add(time.Minute))
		if rest, err := io.ReadAll(c); err != nil || len(rest) > 0 {
			t.Errorf("read on connection %d: got %q, %v; want a clean close", i+1, rest, err)
		}
	}
	if got := conns[0].do(t, "GET", "k"); got != "$-1\r\n" {
		t.Errorf("GET by the client that kept its permissions: got %q, want nil", got)
	}
}

func TestTokenThatGainsPermissionsKeepsItsConnections(t *testing.T) {
	t.Parallel()
	kept, revoked := strings.Repeat("k", 32), strings.Repeat("r", 32)
	var clients httpapi.Clients
	if err := clients.Set(fmt.Appendf(nil, "kept sha256:%x read prefix=app/\nrevoked sha256:%x read\n",
		sha256.Sum256([]byte(kept)), sha256.Sum256([]byte(revoked)))); err != nil {
		t.Fatal(err)
	}
	addr := start(t, newFake(t), Config{Accepts: func(string) bool { return false }, Clients: &clients})
	c, witness := dialRaw(t, "tcp", addr), dialRaw(t, "tcp", addr)
	if got := c.do(t, "AUTH", kept) + witness.do(t, "AUTH", revoked); got != "+OK\r\n+OK\r\n" {
		t.Fatalf("AUTH: got %q, want +OK twice", got)
	}
	if err := clients.Set(fmt.Appendf(nil, "kept sha256:%x read write\n", sha256.Sum256([]byte(kept)))); err != nil {
		t.Fatal(err)
	}
	_ = witness.SetReadDeadline(time.Now().Add(time.Minute))
	if _, err := io.ReadAll(witness); err != nil {
		t.Fatalf("wait for the check of the tokens: %v", err)
	}
	got := "-NOPERM"
	for end := time.Now().Add(time.Minute); strings.HasPrefix(got, "-NOPERM") && time.Now().Before(end); { // The check may not have reached c yet.
		got = c.do(t, "SET", "other", "v")
	}
	if got != "+OK\r\n" {
		t.Errorf("SET with the new permissions: got %q, want +OK", got)
	}
}

func TestAuthIsOptionalWhileTheEmptyTokenIsAccepted(t *testing.T) {
	t.Parallel()
	c := dialRaw(t, "tcp", start(t, newFake(t), Config{Accepts: func(shown string) bool { return shown == "" || shown == testToken }}))
	for _, step := range [][2]string{{"GET a", "$-1\r\n"}, {"AUTH " + testToken, "+OK\r\n"}, {"GET a", "$-1\r\n"}} {
		if _, err := io.WriteString(c, step[0]+"\r\n"); err != nil {
			t.Fatal(err)
		}
		if got := c.reply(t); got != step[1] {
			t.Errorf("%s: %q, want %q", step[0], got, step[1])
		}
	}
}

// Clients use an error's first word to tell what happened and whether to retry.
func TestNodeErrorsMapToRedisErrorCodes(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	c := dialRaw(t, "tcp", start(t, f, Config{Value: 100}))
	for _, test := range []struct {
		err           error
		read, written string
	}{
		{fmt.Errorf("n1: %w", node.ErrNotReady), "LOADING", "LOADING"},
		{peer.ErrUnavailable, "CLUSTERDOWN", "UNCERTAIN"},
		{peer.NotSent(errors.New("down")), "CLUSTERDOWN", "CLUSTERDOWN"},
		{context.DeadlineExceeded, "CLUSTERDOWN", "UNCERTAIN"},
		{kv.ErrConflict, "TRYAGAIN", "TRYAGAIN"},
		{peer.NotSent(feature.ErrDisabled), "ERR", "ERR"},
		{kv.ErrFull, "OOM", "OOM"},
		{errors.New("odd"), "ERR", "UNCERTAIN"},
		{fmt.Errorf("%w: %w", peer.ErrUnavailable, kv.ErrNotFound), "CLUSTERDOWN", "UNCERTAIN"},
	} {
		f.failWith(func(context.Context, *kv.Op) error { return test.err })
		for command, want := range map[string]string{"GET": test.read, "INCR": test.written, "DEL": test.written} {
			if got := c.do(t, command, "k"); !strings.HasPrefix(got, "-"+want+" ") {
				t.Errorf("%s when the node fails with %v: got %q, want %s", command, test.err, got, want)
			}
		}
	}
	f.failWith(nil)
	for _, args := range [][]string{{"SET", "k", strings.Repeat("x", 101)}, {"GET", ""}, {"GET", strings.Repeat("k", command.MaxKey+1)}} {
		if got := c.do(t, args...); got[0] != '-' {
			t.Errorf("%.20q: got %q, want an error", args, got)
		}
	}
	if got := c.do(t, "PING"); got != "+PONG\r\n" {
		t.Errorf("PING after the errors: got %q, want +PONG", got)
	}
}

func TestShutdownAnswersTheRunningCommandAndClosesConnections(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	f.Fail = func(context.Context, *kv.Op) error { stop(); return nil } // Shut down while the command runs.
	served := make(chan error, 1)
	go func() { served <- New(Config{}, f, hclog.NewNullLogger()).Serve(ctx, l) }()
	idle, busy := dialRaw(t, "tcp", l.Addr().String()), dialRaw(t, "tcp", l.Addr().String())
	if got := idle.do(t, "PING"); got != "+PONG\r\n" {
		t.Fatalf("PING: got %q, want +PONG", got)
	}
	if got := busy.do(t, "SET", "a", "1"); got != "+OK\r\n" {
		t.Errorf("SET during the shutdown: got %q, want +OK", got)
	}
	if err := <-served; err != nil {
		t.Error(err)
	}
	for _, c := range []*raw{idle, busy} {
		if rest, err := io.ReadAll(c); err != nil || len(rest) > 0 {
			t.Errorf("read after the shutdown: got %q, %v; want a clean close", rest, err)
		}
	}
}

func TestClientsWithLargeValuesShareASmallBudgetAndReleaseIt(t *testing.T) {
	t.Parallel()
	const size = 1 << 20
	memory := budget.New(2 * size)
	f := newFake(t)
	addr := start(t, f, Config{Memory: memory})
	value := bytes.Repeat([]byte("x"), size)
	done := make(chan error)
	const clients = 8
	for i := range clients {
		c := dial(t, addr, 3)
		go func() {
			key := fmt.Sprint(i)
			err := c.Set(t.Context(), key, value, 0).Err()
			for range 3 {
				got, failed := c.Get(t.Context(), key).Bytes()
				err = errors.Join(err, failed)
				if !bytes.Equal(got, value) {
					err = errors.Join(err, fmt.Errorf("%d bytes came", len(got)))
				}
			}
			done <- err
		}()
	}
	for range clients {
		if err := <-done; err != nil {
			t.Error(err)
		}
	}
	if peak := memory.TakePeak(); peak < size {
		t.Errorf("the clients used at most %d bytes of the budget, want at least the %d of one value", peak, size)
	}
	if !memory.TryAcquire(2 * size) {
		t.Error("some memory was not released after the clients finished")
	}
}

// After a large value, small values are also read one at a time.
func TestSmallValuesDoNotOverwriteEachOtherAfterALargeRead(t *testing.T) {
	t.Parallel()
	c := dialRaw(t, "tcp", start(t, newFake(t), Config{Memory: budget.New(4 << 20)}))
	c.do(t, "MSET", "a", "1", "b", "2", "large", strings.Repeat("x", 1<<20))
	c.do(t, "GET", "a")
	c.do(t, "GET", "large")
	if got := c.do(t, "MGET", "a", "b"); got != "*2\r\n$1\r\n1\r\n$1\r\n2\r\n" {
		t.Errorf("MGET a b: got %q, want 1 and 2", got)
	}
}

// A client must not be able to create label values.
func TestMetricsCountCommandsByNameAndErrorsByCode(t *testing.T) {
	t.Parallel()
	s := New(Config{}, newFake(t), hclog.NewNullLogger())
	c := dialRaw(t, "tcp", serve(t, s))
	for _, args := range [][]string{{"SET", "secret", "x"}, {"GET", "secret"}, {"INCR", "secret"}, {"PING"}, {"made", "up"}, {"SUBSTR", "k", "1", "y"}} {
		c.do(t, args...)
	}
	c.do(t, "PING") // After this reply, the earlier commands have been counted.
	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(s)
	w := httptest.NewRecorder()
	promhttp.HandlerFor(registry, promhttp.HandlerOpts{}).ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))
	got := w.Body.String()
	for _, line := range []string{
		`thunderdb_redis_command_duration_seconds_count{command="get"} 1`,
		`thunderdb_redis_command_duration_seconds_bucket{command="set",le="+Inf"} 1`,
		`thunderdb_redis_errors_total{command="incr",error="ERR"} 1`,
		`thunderdb_redis_errors_total{command="unknown",error="ERR"} 1`,
		`thunderdb_redis_connections 1`,
	} {
		if !strings.Contains(got, line+"\n") {
			t.Errorf("the metrics lack the line %s:\n%s", line, got)
		}
	}
	for _, secret := range []string{"secret", "made"} {
		if strings.Contains(got, secret) {
			t.Errorf("the metrics contain %q, want no text that a client chose", secret)
		}
	}
}
