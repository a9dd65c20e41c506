package redisapi

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/thunderdb/thunderdb/internal/budget"
)

func TestTransactionOnOneKeyIsOneNodeOperation(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	c := dial(t, start(t, f, Config{}), 3)
	replies, err := c.TxPipelined(t.Context(), func(p redis.Pipeliner) error {
		p.Set(t.Context(), "a", 5, 0)
		p.Append(t.Context(), "a", "7")
		p.Incr(t.Context(), "a")
		return nil
	})
	if err != nil || len(replies) != 3 {
		t.Errorf("EXEC = %v, %v; want 3 replies", replies, err)
	}
	f.mu.Lock()
	batches := slices.Clone(f.batches)
	f.mu.Unlock()
	if !slices.Equal(batches, []int{1}) {
		t.Errorf("EXEC reached the node in batches of %v, want one operation", batches)
	}
	if got := c.Get(t.Context(), "a").Val(); got != "58" {
		t.Errorf("GET a after EXEC: got %q, want 58", got)
	}
}

func TestWatchPreventsLostUpdates(t *testing.T) {
	t.Parallel()
	addr := start(t, newFake(t), Config{})
	const clients, rounds = 4, 25
	var all sync.WaitGroup
	for range clients {
		c := dial(t, addr, 2)
		all.Go(func() {
			for done := 0; done < rounds; {
				err := c.Watch(t.Context(), func(tx *redis.Tx) error {
					n, err := tx.Get(t.Context(), "n").Int()
					if err != nil && !errors.Is(err, redis.Nil) {
						return err
					}
					_, err = tx.TxPipelined(t.Context(), func(p redis.Pipeliner) error {
						return p.Set(t.Context(), "n", n+1, 0).Err()
					})
					return err
				}, "n")
				switch {
				case err == nil:
					done++
				case !errors.Is(err, redis.TxFailedErr):
					t.Error(err)
					return
				}
			}
		})
	}
	all.Wait()
	c := dialRaw(t, "tcp", addr)
	if got, want := c.do(t, "GET", "n"), "$3\r\n"+strconv.Itoa(clients*rounds)+"\r\n"; got != want {
		t.Errorf("GET of the counter: got %q, want %q", got, want)
	}
}

func TestMultiOrWatchInsideMultiAbortsTheTransaction(t *testing.T) {
	t.Parallel()
	c := dialRaw(t, "tcp", start(t, newFake(t), Config{}))
	for _, wrong := range []string{"MULTI", "WATCH a"} {
		for _, command := range []string{"MULTI", "SET a 1", wrong} {
			c.do(t, strings.Fields(command)...)
		}
		if got := c.do(t, "EXEC"); !strings.HasPrefix(got, "-EXECABORT ") {
			t.Errorf("EXEC after %s inside MULTI: got %q, want EXECABORT", wrong, got)
		}
	}
	if got := c.do(t, "GET", "a"); got != "$-1\r\n" {
		t.Errorf("GET after the aborted transactions: got %q, want nil", got)
	}
}

func TestTransactionWithoutKeysAbortsIfAWatchedKeyChanges(t *testing.T) {
	t.Parallel()
	c := dialRaw(t, "tcp", start(t, newFake(t), Config{}))
	for _, step := range []struct{ change, want string }{{"GET b", "*1\r\n+PONG\r\n"}, {"SET b 1", "*-1\r\n"}, {"EXPIRE b 100", "*-1\r\n"}} {
		for _, command := range []string{"WATCH a b c", step.change, "MULTI", "PING"} {
			c.do(t, strings.Fields(command)...)
		}
		if got := c.do(t, "EXEC"); got != step.want {
			t.Errorf("EXEC after %s: got %q, want %q", step.change, got, step.want)
		}
	}
}

func TestLargeTransactionRunsOrNamesTheLimit(t *testing.T) {
	if testing.Short() {
		t.Skip("it sends more than 100 MiB")
	}
	t.Parallel()
	for _, test := range []struct {
		memory            int64
		count, size, keys int
		err               string
	}{
		{64 << 20, 20_000, 200, 20_000, ""},
		{64 << 20, 20_000, 200, 1, ""},
		{1 << 30, 20, 1 << 20, 20, ""},
		{1 << 30, 20, 1 << 20, 1, ""},
		{1 << 30, 61, 1 << 20, 20, "its arguments exceed the limit of 60 MiB"},
		{64 << 20, 20, 1 << 20, 20, "the transaction exceeds the size limit of 16 MiB"},
	} {
		c := dialRaw(t, "tcp", start(t, newFake(t), Config{Memory: budget.New(test.memory)}))
		c.do(t, "MULTI")
		for i := range test.count {
			c.send(t, "SET", strconv.Itoa(i%test.keys), strings.Repeat("v", test.size))
		}
		for range test.count {
			c.reply(t)
		}
		want, keys := strings.Repeat("+OK\r\n", test.count), test.keys
		if test.err != "" {
			want, keys = test.err, 0
		}
		if got := c.do(t, "EXEC"); !strings.Contains(got, want) {
			t.Errorf("%+v: EXEC: got %.200q, want it to contain %.200q", test, got, want)
		}
		if got := c.do(t, "EXISTS", "0"); got != fmt.Sprintf(":%d\r\n", min(1, keys)) {
			t.Errorf("%+v: EXISTS: got %q, want %d", test, got, min(1, keys))
		}
	}
}

func TestOversizedValueAbortsItsTransaction(t *testing.T) {
	t.Parallel()
	c := dialRaw(t, "tcp", start(t, newFake(t), Config{Value: 100}))
	c.pipeline(t, "MULTI;SET a 1")
	if got := c.do(t, "SET", "b", strings.Repeat("x", 101)); !strings.Contains(got, "the limit is 100") {
		t.Errorf("SET of 101 bytes: got %q, want an error that names the limit of 100", got)
	}
	if got := c.pipeline(t, "EXEC;GET a"); got != "-EXECABORT $-1" {
		t.Errorf("EXEC and GET: got %q, want -EXECABORT $-1", got)
	}
}
