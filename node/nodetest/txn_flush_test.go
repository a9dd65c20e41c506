package nodetest

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/ring"
)

// bystanders starts the executor, and returns the other nodes.
func (c *txnCluster) bystanders() (executor string, others []string) {
	c.expect("0", "n1", "SMOVE", "a", "b", "m")
	executor = c.executor()
	return executor, slices.DeleteFunc(c.Live(), func(name string) bool { return name == executor })
}

// Clients keep moving values to new keys. No flush may miss one.
func TestTransactionsCarryNothingAcrossASmallFlush(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(_ *testing.T, c *txnCluster) {
		c.Network().TransitAll(Transit{Delay: time.Millisecond})
		for round := range 6 {
			var stop atomic.Bool
			var moving sync.WaitGroup
			for m, move := range [][]string{{"LMOVE", "LEFT", "LEFT"}, {"RENAME"}, {"RPOPLPUSH"}} {
				key := func(n int) string { return fmt.Sprint(round, "/", m, "/", n) }
				c.expect("1", "n2", "RPUSH", key(0), "job")
				moving.Go(func() {
					conn := c.dial(three[m])
					defer conn.close()
					for n := 0; !stop.Load(); n++ {
						conn.pipeline(append([]string{move[0], key(n), key(n + 1)}, move[1:]...))
						time.Sleep(time.Millisecond)
					}
				})
			}
			c.Pass(time.Duration(20+3*round) * time.Millisecond)
			c.expect("OK", three[round%3], []string{"FLUSHALL", "FLUSHDB"}[round%2])
			stop.Store(true)
			moving.Wait()
			c.expect("[]", "n2", "KEYS", "*")
		}
	})
}

// The flush has reached the replicas of a move's destination, but not yet those of its source.
func TestTransactionCarriesNothingAcrossAFlushInProgress(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{Nodes: five, Partitions: 256}, func(t *testing.T, c *txnCluster) {
		// Only this layout has a partition for every choice of replicas.
		c.Await("the layout", func() error { return c.Node("n1").SetLayout(t.Context(), ring.Scattered) })
		c.AwaitSettled()
		executor, others := c.bystanders()
		flusher, early := others[0], others[1]
		keyWith := func(wanted func(replicas []string) bool) string {
			for n := range 10_000 {
				if key := fmt.Sprint("k", n); wanted(c.process(executor).Substrate.Replicas([]byte(key))) {
					return key
				}
			}
			t.Fatal("no key has such replicas")
			return ""
		}
		source := keyWith(func(r []string) bool { return !slices.Contains(r, flusher) && !slices.Contains(r, early) })
		target := keyWith(func(r []string) bool {
			return r[0] == early && slices.Contains(r, flusher) && !slices.Contains(r, executor)
		})
		_, err := c.Node(flusher).Count(t.Context()) // opens the connections
		must(t, err)
		c.expect("1", executor, "RPUSH", source, "job")
		for range 3 { // keeps it claimed
			c.expect("[2 1]", executor, "EVAL", "return {redis.call('RPUSH', KEYS[1], 'x'), #redis.call('RPOP', KEYS[1])}", "2", source, "other")
		}
		for _, late := range []string{executor, others[2], others[3]} {
			c.Network().Transit(flusher, late, Transit{Delay: 200 * time.Millisecond})
		}
		flushed := make(chan error, 1)
		go func() { flushed <- c.Node(flusher).Flush(t.Context(), node.AllDatabases) }()
		c.Pass(210 * time.Millisecond)
		c.accept(executor, "LMOVE", source, target, "LEFT", "LEFT")
		must(t, <-flushed)
		c.expect("0", executor, "EXISTS", source, target)
	})
}

func TestTransactionsSeeAllOrNothingOfASmallFlush(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{Nodes: five, Partitions: 64}, func(t *testing.T, c *txnCluster) {
		executor, others := c.bystanders()
		for i, to := range five {
			c.Network().Transit(others[0], to, Transit{Delay: time.Duration(40*i) * time.Millisecond})
		}
		began := time.Now().UnixMilli()
		var checks [][]string
		for i := range 60 {
			if key := fmt.Sprint("k", i); !slices.Contains(c.process(executor).Substrate.Replicas([]byte(key)), others[0]) { // quick to read
				c.expect("OK", executor, "SET", key, "v")
				checks = append(checks, []string{"STRLEN", key})
			}
		}
		conn := c.dial(executor)
		defer conn.close()
		var flushing sync.WaitGroup
		defer flushing.Wait()
		before := conn.multi(checks...)
		flushing.Go(func() { c.expect("OK", others[0], "FLUSHDB") })
		seen := before
		for tries := 0; seen == before && tries < 500; tries++ {
			c.Pass(10 * time.Millisecond)
			seen = conn.multi(checks...)
		}
		flushing.Wait()
		if after := conn.multi(checks...); seen != after || after == before {
			t.Errorf("a transaction saw %s, between %s and %s", seen, before, after)
		}
		if _, err := c.Node("n2").List(t.Context(), node.ListRequest{Since: began, Limit: 100}); err != nil {
			t.Errorf("the changes since before a small flush: %v", err)
		}
	})
}

// inDatabase runs a command in a database, and returns its reply.
func (c *txnCluster) inDatabase(through string, db int, args ...string) string {
	return c.pipeline(through, []string{"SELECT", fmt.Sprint(db)}, args)[1]
}

// clearAround tries a small flush of a database, calls meanwhile after its listing, and reports whether it has succeeded.
func (c *txnCluster) clearAround(through string, db int, meanwhile func()) bool {
	p := c.process(through)
	cleared, err := p.layer.Clear(c.t.Context(), db, func() node.Page {
		page, err := p.Node.List(c.t.Context(), node.ListRequest{DB: db, Limit: 100})
		must(c.t, err)
		meanwhile()
		return page
	})
	must(c.t, err)
	return cleared
}

func TestSmallFlushYieldsOnlyToWritesInItsDatabase(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		for _, test := range []struct {
			flushed, written int
			command          []string
			cleared          bool
		}{
			{1, 0, []string{"RENAME", "a", "b"}, true},
			{0, 1, []string{"RENAME", "a", "b"}, true},
			{1, 0, pushes("large", 0, 600), true},
			{1, 1, []string{"COPY", "a", "b", "DB", "2"}, true},
			{1, 1, []string{"RENAME", "a", "b"}, false},
			{1, 0, []string{"COPY", "a", "b", "DB", "1"}, false},
			{2, 0, []string{"MOVE", "a", "2"}, false},
			{1, 1, []string{"MOVE", "a", "2"}, false},
			{1, 1, []string{"EVAL", "for i = 1, 1100 do redis.call('SET', i, 'v') end", "0"}, false}, // a background run
			{node.AllDatabases, 1, []string{"RENAME", "a", "b"}, false},
		} {
			c.expect("OK", "n1", "FLUSHALL")
			c.inDatabase("n1", 0, "SET", "a", "v")
			c.inDatabase("n1", 1, "SET", "a", "v")
			cleared := c.clearAround("n2", test.flushed, func() {
				if reply := c.inDatabase("n3", test.written, test.command...); failed(reply) {
					t.Fatalf("%s: %s", test.command[0], reply)
				}
			})
			if cleared != test.cleared || cleared && c.inDatabase("n1", test.flushed, "DBSIZE") != "0" {
				t.Errorf("the flush of database %d beside %s in %d: cleared is %t, or keys are left", test.flushed, test.command[0], test.written, cleared)
			}
		}
	})
}

func TestSmallFlushYieldsToWritesOfAnEarlierExecutor(t *testing.T) {
	t.Parallel()
	for _, renames := range []bool{false, true} {
		txnRounds(t, fmt.Sprint(renames), Options{}, func(t *testing.T, c *txnCluster) {
			executor, others := c.bystanders()
			c.inDatabase(others[0], 1, "MSET", "a", "v", "c", "v")
			cleared := c.clearAround(others[0], 1, func() {
				if renames {
					c.inDatabase(others[0], 1, "RENAME", "a", "b")
				}
				c.Kill(executor)
				c.Await("a write at the next executor", func() error {
					if reply := c.do(others[0], "MSET", "x", "v", "y", "v"); reply != "OK" {
						return errors.New(reply)
					}
					return nil
				})
			})
			if cleared == renames {
				t.Errorf("cleared is %t", cleared)
			}
		})
	}
}

func TestSmallFlushYieldsToWritesInItsBatch(t *testing.T) {
	t.Parallel()
	for _, written := range []int{0, 1} {
		txnRounds(t, fmt.Sprint(written), Options{}, func(t *testing.T, c *txnCluster) {
			executor, others := c.bystanders()
			c.inDatabase(executor, 1, "SET", "listed", "v")
			c.inDatabase(executor, 2, "SET", "a", "v")
			// The node opens its session at journal 0, and then falls idle, so that its next frame is the first in the batch.
			c.inDatabase(others[1], 2, "MOVE", "a", "3")
			c.Pass(time.Second)
			var set <-chan string
			cleared := c.clearAround(others[0], 1, func() {
				c.stallExecutor(executor, time.Second)
				set = c.start(func() string { return c.inDatabase(others[1], written, "MSETNX", "x", "v", "y", "v") })
				c.Pass(100 * time.Millisecond)
			})
			if reply := <-set; reply != "1" || cleared != (written == 0) {
				t.Errorf("cleared is %t, and MSETNX has answered %s", cleared, reply)
			}
		})
	}
}
