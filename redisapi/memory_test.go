package redisapi

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/thunderdb/thunderdb/internal/budget"
)

// Client libraries wrap a pipeline in MULTI by default.
func TestTransactionRepliesAreLimitedOnlyByMemory(t *testing.T) {
	t.Parallel()
	c, value := dial(t, start(t, newFake(t), Config{}), 2), strings.Repeat("v", 1_000_000)
	for _, keys := range []int{1, 60} {
		tx := c.TxPipeline()
		for i := range 60 {
			if i < keys {
				c.Set(t.Context(), strconv.Itoa(i), value, 0)
			}
			tx.Get(t.Context(), strconv.Itoa(i%keys))
		}
		replies, err := tx.Exec(t.Context())
		if err != nil || len(replies) != 60 || replies[59].(*redis.StringCmd).Val() != value {
			t.Errorf("EXEC on %d keys: got %d replies, %v; want 60, the last with the stored value", keys, len(replies), err)
		}
	}
}

func TestEndlessScriptsAtTheExecutorDelayNobody(t *testing.T) {
	t.Parallel()
	n := newFake(t)
	addr := start(t, n, Config{})
	var endless []*raw
	for range 3 {
		endless = append(endless, dialRaw(t, "tcp", addr))
		endless[len(endless)-1].send(t, "EVAL", "redis.call('RPUSH', KEYS[1], 'never') while true do end", "2", "q", "other")
	}
	for n.Layer.Stats().Background < 3 {
		time.Sleep(time.Millisecond)
	}
	c := dialRaw(t, "tcp", addr)
	if got := c.each(t, "RPUSH q job;LMOVE q other LEFT LEFT;EXISTS q"); got != ":1 $3 job :0" {
		t.Errorf("RPUSH, LMOVE and EXISTS while the scripts run: got %q, want :1 $3 job :0", got)
	}
	stopped := make(chan string)
	for _, e := range endless {
		go func() { stopped <- e.reply(t) }()
	}
	for left := len(endless); left > 0; {
		select {
		case got := <-stopped:
			left--
			if !strings.Contains(got, "killed") {
				t.Errorf("a script had ended before it was killed: %q", got)
			}
		default:
			c.do(t, "SCRIPT", "KILL")
		}
	}
}

// Once large values have been read, other reads reserve memory in case they are large too.
func TestSmallRequestsPassWhileRequestMemoryIsFull(t *testing.T) {
	t.Parallel()
	memory := budget.New(8 << 20)
	addr := start(t, newFake(t), Config{Memory: memory})
	c, other := dialRaw(t, "tcp", addr), dialRaw(t, "tcp", addr)
	other.wantReply(t, "+OK", "SET", "large", strings.Repeat("v", 1<<20))
	other.wantReply(t, "$1048576", "GET", "large")
	if err := memory.Acquire(t.Context(), memory.Size()); err != nil {
		t.Fatal(err)
	}
	if got := c.each(t, "RPUSH q a b;LPOP q;GET none"); got != ":2 $1 a $-1" {
		t.Errorf("RPUSH, LPOP and GET: got %q, want :2 $1 a $-1", got)
	}
}

func TestOptionsAfterALargeValueNeedNoMoreMemory(t *testing.T) {
	t.Parallel()
	memory := budget.New(32 << 20)
	memory.TryAcquire(29 << 20) // as other clients would
	c := dialRaw(t, "tcp", start(t, newFake(t), Config{Memory: memory}))
	if got := c.do(t, "SET", "k", strings.Repeat("v", 1<<20), "EX", "100"); got != "+OK\r\n" {
		t.Errorf("SET of 1 MiB with EX: got %q, want +OK", got)
	}
}
