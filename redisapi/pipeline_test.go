package redisapi

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/budget"
	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/service/redis/command"
)

// pipeline sends commands separated by semicolons at once, and returns the first word of each reply.
func (r *raw) pipeline(t *testing.T, commands string) string {
	t.Helper()
	if _, err := io.WriteString(r, strings.ReplaceAll(commands, ";", "\r\n")+"\r\n"); err != nil {
		t.Fatal(err)
	}
	var replies []string
	for range strings.SplitSeq(commands, ";") {
		replies = append(replies, strings.Fields(r.reply(t))[0])
	}
	return strings.Join(replies, " ")
}

// These pipelines are too short for a transaction, so writes that keep their order run in turn.
func TestOnlyCommandsOfOneKindRunConcurrentlyAndOnlyPerKey(t *testing.T) {
	t.Parallel()
	for _, test := range []struct{ commands, perKey, ordered string }{
		{"GET a;TTL b;GET c", "[3]", "[]"}, // The transaction layer reads and validates them together.
		{"SET a 1;SETEX b 9 1;SET c 1 EX 9", "[3]", "[1 1 1]"},
		{"DEL a;UNLINK b", "[2]", "[1 1]"},
		{"INCR a;INCR b;INCR b", "[3]", "[1 2]"},
		{"SET data 1;DEL lock", "[1 1]", "[1 1]"},
		{"SET data 1;nosuch;DEL lock", "[1 1]", "[1 1]"},
		{"INCR data;DELIFEQ lock me", "[1 1]", "[1 1]"},
		{"SET lock 1 NX;SET data 1", "[1 1]", "[1 1]"},
		{"SET a 1;GET b;SET c 1", "[1 1 1]", "[1 1 1]"},
		{"SET a 1;INCR a;GET a;GET b", "[3 1]", "[3 1]"},
		{"SET a 1;STRLEN a;SET b 1", "[2 1]", "[2 1]"},
		{"SET a 1;GET a;EXPIRE a 9;SET b 1", "[1 1]", "[1 1]"},
		{"SET a 1;SET b 1;DEL a", "[2 1]", "[1 1 1]"},
	} {
		for _, mode := range []struct {
			perKey, strict bool
			want           string
		}{
			{want: test.ordered},
			{perKey: true, want: test.perKey},
			{perKey: true, strict: true, want: test.ordered},
		} {
			f := newFake(t)
			s := New(Config{StrictOrder: mode.strict}, f, hclog.NewNullLogger())
			s.service.PerKeyCommands = mode.perKey
			dialRaw(t, "tcp", serve(t, s)).pipeline(t, test.commands)
			f.mu.Lock()
			if got := fmt.Sprint(f.batches); got != mode.want {
				t.Errorf("%s, per key %t, strict %t: batches %s, want %s", test.commands, mode.perKey, mode.strict, got, mode.want)
			}
			f.mu.Unlock()
		}
	}
}

func TestPipelinedRepliesMatchRedis(t *testing.T) {
	t.Parallel()
	theirs, ours := dialRaw(t, "tcp", redisServer(t)), dialRaw(t, "tcp", start(t, newFake(t), Config{}))
	commands := strings.Split("SET @ 1;SET @ 22 EXAT 5000000000;SET @ 1 PXAT 1;GET @;EXPIRETIME @;EXPIREAT @ 6000000000;"+
		"EXPIREAT @ 7000000000 NX;EXPIRE @ 0;EXPIRE @ x;PERSIST @;INCR @;DEL @ @;EXISTS @ b @;nosuch", ";")
	draw := rand.New(rand.NewPCG(*drawSeed, 0))
	for range 500 {
		drawn := make([]string, 8)
		for i := range drawn {
			drawn[i] = strings.ReplaceAll(commands[draw.IntN(len(commands))], "@", string("aaab"[draw.IntN(4)]))
		}
		line := strings.Join(drawn, ";")
		if got, want := ours.pipeline(t, line), theirs.pipeline(t, line); got != want {
			t.Fatalf("%s: %s, want %s", line, got, want)
		}
	}
}

func TestCommandsRunAfterTheClientCloses(t *testing.T) {
	t.Parallel()
	const count = 5000
	for _, first := range []string{"CLIENT REPLY OFF", "PING"} {
		for {
			began := time.Now()
			ran := sendAndClose(t, first+"\r\n"+strings.Repeat("INCR counter\r\n", count))
			if ran == count {
				break
			}
			// After a pause, the server rightly drops the writes of a client that expects replies and has left.
			if first != "PING" || time.Since(began) < stallThreshold {
				t.Fatalf("after %s: %d of %d commands ran", first, ran, count)
			}
		}
	}
}

// sendAndClose closes a connection before any of its commands completes, and returns how many operations
// have reached the node when the server is done with it.
func sendAndClose(t *testing.T, commands string) int64 {
	t.Helper()
	var ran atomic.Int64
	f, closed := newFake(t), make(chan struct{})
	f.Fail = func(context.Context, *kv.Op) error {
		<-closed
		ran.Add(1)
		return nil
	}
	addr := start(t, f, Config{})
	c := dialRaw(t, "tcp", addr)
	_, err := io.WriteString(c, commands)
	err = errors.Join(err, c.Close())
	close(closed)
	if err != nil {
		t.Fatal(err)
	}
	dialRaw(t, "tcp", addr).awaitClients(t, "connected_clients", 1)
	return ran.Load()
}

func TestEachBatchGetsTheFullTimeout(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	var previous time.Time
	f.Fail = func(ctx context.Context, op *kv.Op) error {
		if until, _ := ctx.Deadline(); until.Before(previous.Add(timelimit.Of(requestTimeout))) {
			t.Errorf("%s: the timeout started before the previous command ran", op.Verb)
		}
		previous = time.Now()
		return nil
	}
	dialRaw(t, "tcp", start(t, f, Config{})).pipeline(t, "SET a 1;PING;DEL b;INCR c")
}

func TestOversizedPipelineGetsAnErrorPerCommand(t *testing.T) {
	t.Parallel()
	s := New(Config{Memory: budget.New(8 << 20)}, newFake(t), hclog.NewNullLogger())
	s.service.Timeout = 200 * time.Millisecond
	c := dialRaw(t, "tcp", serve(t, s))
	const count = 6000 // 60 MB, more than kernels buffer
	for range count {
		c.send(t, "ECHO", strings.Repeat("x", 10_000))
	}
	rejected := 0
	for range count {
		if got := c.reply(t); strings.Contains(got, "the pipeline exceeds the limit of 1.0 MiB") {
			rejected++
		} else if got[0] != '$' || rejected > 0 {
			t.Fatalf("ECHO after %d errors: got %.100q, want values and then only errors about the pipeline's limit", rejected, got)
		}
	}
	if got := c.do(t, "PING"); rejected == 0 || got != "+PONG\r\n" {
		t.Errorf("got %d errors and then %q for PING, want at least one error and +PONG", rejected, got)
	}
}

func TestPanicFailsOnlyItsRequest(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	f.Fail = func(_ context.Context, op *kv.Op) error {
		if string(op.Key) == "bad" {
			panic("in the node")
		}
		return nil
	}
	s := New(Config{}, f, hclog.NewNullLogger())
	for _, name := range []string{"strlen", "mset"} {
		s.commands.ByName[name].data.Run = func(command.Keyspace, [][]byte) resp.Value { panic("in a handler") }
	}
	s.commands.ByName["time"].run = func(*conn, [][]byte) error { panic("in a server command") }
	got := dialRaw(t, "tcp", serve(t, s)).pipeline(t, "STRLEN a;GET a;MSET a 1;TIME;SET bad 1;INCR a")
	if want := "-ERR $-1 -ERR -ERR -UNCERTAIN :1"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
