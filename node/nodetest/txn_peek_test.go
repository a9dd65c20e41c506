package nodetest

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/txn/storage"
)

// stalePeek replaces what executors find when they read a key from one replica.
type stalePeek struct {
	key    string
	result kv.Result
	used   atomic.Bool
}

// replace does nothing if p is nil.
func (p *stalePeek) replace(ops []kv.Op, results []kv.Result) []kv.Result {
	for i := range ops {
		if p != nil && ops[i].Need == 1 && string(ops[i].Key) == p.key {
			results[i] = p.result
			p.used.Store(true)
		}
	}
	return results
}

// freezePeeks makes a key's peeks find its present state from now on, as changed by edit unless that is nil.
func (c *txnCluster) freezePeeks(executor, key string, edit func(*kv.Result)) {
	p := &stalePeek{key: key}
	p.result = c.process(executor).Substrate.DoAll(c.t.Context(), []kv.Op{storage.ReadOp([]byte(key))})[0]
	if edit != nil {
		edit(&p.result)
	}
	c.stalePeek.Store(p)
	c.t.Cleanup(func() {
		if !p.used.Load() {
			c.t.Errorf("no executor has peeked at %q", key)
		}
	})
}

func peekScenario(t *testing.T, name string, run func(t *testing.T, c *txnCluster, executor string)) {
	t.Helper()
	txnRounds(t, name+"-", Options{Grace: time.Second}, func(t *testing.T, c *txnCluster) {
		executor, _ := c.someExecutor()
		c.Pass(6 * time.Second) // The nodes measure their distance.
		run(t, c, executor)
	})
}

func TestTransactionsIgnoreAStaleReplica(t *testing.T) {
	t.Parallel()
	eval := func(script string) []string { return []string{"EVAL", script, "2", "k", "other"} }
	for name, test := range map[string]struct {
		command []string
		want    string
	}{
		"read":      {eval("return redis.call('GET', 'k')"), "41"},
		"write":     {eval("return redis.call('APPEND', 'k', '0')"), "3"},
		"copy":      {eval("return redis.call('APPEND', 'other', redis.call('GET', 'k') or '')"), "2"},
		"error":     {eval("return redis.call('GET', 'k') + 1"), "42"},
		"condition": {[]string{"MSETNX", "k", "1", "other", "1"}, "0"},
	} {
		for fault, inject := range map[string]func(*txnCluster, string) int{"old": (*txnCluster).Alter, "lost": (*txnCluster).Lose} {
			peekScenario(t, name+", "+fault, func(t *testing.T, c *txnCluster, executor string) {
				must(t, c.Put(executor, "k", "41", "all"))
				inject(c, executor)
				before := c.process(executor).layer.Stats().Retries
				c.expect(test.want, executor, test.command...)
				if retries := c.process(executor).layer.Stats().Retries - before; retries != 1 {
					t.Errorf("%d retries, want one for the wrong peek", retries)
				}
			})
		}
	}
}

func TestBlockingPopIgnoresAStaleReplica(t *testing.T) {
	t.Parallel()
	peekScenario(t, "", func(_ *testing.T, c *txnCluster, executor string) {
		c.freezePeeks(executor, "k", nil)
		c.expect("1", executor, "RPUSH", "k", "job")
		c.expect("job", executor, "BLMOVE", "k", "other", "LEFT", "LEFT", "0.1")
	})
}

func TestTransactionsIgnoreAnEarlyExpiryOnOneReplica(t *testing.T) {
	t.Parallel()
	for command, want := range map[string]string{"GET": "41", "INCR": "42"} {
		peekScenario(t, command, func(t *testing.T, c *txnCluster, executor string) {
			c.expect("OK", executor, "SET", "k", "41", "EX", "100")
			c.freezePeeks(executor, "k", func(r *kv.Result) {
				r.Entry.Deleted = true
				r.Err = kv.ErrNotFound
			})
			c.expect(want, executor, "EVAL", "return redis.call(ARGV[1], 'k')", "2", "k", "other", command)
		})
	}
}

func TestWatchNoticesAFlushThatThePeekMissed(t *testing.T) {
	t.Parallel()
	for _, command := range []string{"GET", "INCR"} {
		peekScenario(t, command, func(t *testing.T, c *txnCluster, executor string) {
			conn := c.dial(executor)
			defer conn.close()
			conn.pipeline([]string{"WATCH", "k"})
			c.freezePeeks(executor, "k", nil)
			c.expect("OK", executor, "SET", "k", "1")
			must(t, c.Node(executor).Flush(t.Context(), node.AllDatabases))
			if got := conn.multi([]string{command, "k"}, []string{"INCR", "other"}); got != "nil" {
				t.Errorf("EXEC returned %s", got)
			}
		})
	}
}

func TestClaimNoticesAPurgeThatThePeekMissed(t *testing.T) {
	t.Parallel()
	for missed, want := range map[bool]int64{false: 0, true: 1} {
		peekScenario(t, fmt.Sprint(missed), func(t *testing.T, c *txnCluster, executor string) {
			if missed {
				c.freezePeeks(executor, "k", nil)
			}
			c.expect("OK", executor, "SET", "k", "1")
			c.expect("1", executor, "DEL", "k")
			c.Await("the purge", func() error {
				for _, name := range three {
					if slices.ContainsFunc(c.entries(name), func(e kv.Entry) bool { return string(e.Key) == "k" }) {
						return fmt.Errorf("%s has the key", name)
					}
				}
				return nil
			})
			before := c.process(executor).layer.Stats().Retries
			c.expect("1", executor, "MSETNX", "k", "1", "other", "1")
			if got := c.process(executor).layer.Stats().Retries - before; got != want {
				t.Errorf("%d retries, want %d", got, want)
			}
		})
	}
}
