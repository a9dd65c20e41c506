package nodetest

import (
	"fmt"
	"slices"
	"strings"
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
		c.Await("the layout", func() error { return c.Node("n1").SetLayout(t.Context(), ring.Scattered, node.ChangeOptions{}) })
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

// expectSmallFlush flushes a database, and fails the test unless a transaction has done that.
func (c *txnCluster) expectSmallFlush(through string, db int) {
	c.t.Helper()
	if isFlushed, err := c.process(through).layer.Flush(c.t.Context(), db); !isFlushed || err != nil {
		c.t.Errorf("the transaction has not flushed database %d: %v", db, err)
	}
}

func TestSmallFlushIsATransactionBesideWritersOfAnotherDatabase(t *testing.T) {
	t.Parallel()
	for flushed, written := range map[int]int{0: 1, 1: 0} {
		txnRounds(t, fmt.Sprint("database ", flushed, " "), slowLinks, func(t *testing.T, c *txnCluster) {
			c.inDatabase("n1", flushed, "MSET", "a", "v", "{b}", "v")
			stopPlain := c.keepWriting(0, func(n int) { c.inDatabase("n1", written, "SET", fmt.Sprint("k", n), "v") })
			defer stopPlain()
			stopAtomic := c.keepWriting(0, func(n int) { c.inDatabase("n3", written, "MSET", fmt.Sprint("a", n), "v", fmt.Sprint("b", n), "v") })
			defer stopAtomic()
			c.expectSmallFlush("n2", flushed)
			if keys := c.inDatabase("n1", flushed, "KEYS", "*"); keys != "[]" {
				t.Errorf("the keys %s are left", keys)
			}
		})
	}
}

func TestSmallFlushDeletesTheWritesOfAnEarlierExecutor(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(_ *testing.T, c *txnCluster) {
		executor, others := c.bystanders()
		c.accept(others[0], "MSET", "a", "v", "c", "v")
		c.accept(others[0], "RENAME", "a", "b")
		c.Kill(executor)
		c.expectSmallFlush(others[0], node.AllDatabases)
		c.expect("[]", others[1], "KEYS", "*")
	})
}

// A flush must not keep one write of a client, and delete its next. Only a flush in MULTI may fail instead.
func TestFlushDeletesTheFirstWritesOfASteadyWriter(t *testing.T) {
	t.Parallel()
	for _, pause := range []time.Duration{0, 150 * time.Millisecond} {
		for _, inMulti := range []bool{false, true} {
			txnRounds(t, fmt.Sprint(pause, " ", inMulti, " "), slowLinks, func(t *testing.T, c *txnCluster) {
				executor, others := c.bystanders()
				for _, other := range others { // Several writes fit between the rounds of a scan.
					c.Network().Transit(executor, other, Transit{Delay: 30 * time.Millisecond})
				}
				for round := range 4 {
					c.fillTree(300, noOptions) // Their scan takes two rounds, and each round has every other written key.
					key := func(n int) string { return fmt.Sprint([]string{"a/", "z/"}[n%2], round, "/", n) }
					stop := c.keepWriting(pause, func(n int) { c.accept(others[0], "SET", key(n), "v") })
					c.Pass(time.Duration(10+round) * time.Millisecond)
					c.flushBesideWriter(others[1], inMulti)
					c.Pass(10 * time.Millisecond)
					var exists string
					for n := range stop() {
						exists += c.do(others[0], "EXISTS", key(n))
					}
					if strings.Contains(exists, "10") {
						t.Fatalf("of the consecutive writes, these exist: %s", exists)
					}
				}
			})
		}
	}
}

func (c *txnCluster) flushBesideWriter(through string, inMulti bool) {
	c.t.Helper()
	if !inMulti {
		c.expect("OK", through, "FLUSHDB")
		c.expect("0", through, "EXISTS", "tree/00000")
		return
	}
	conn := c.dial(through)
	defer conn.close()
	reply := conn.multi([]string{"FLUSHDB"}, []string{"SET", "k", "v"})
	isRefused := strings.HasPrefix(reply, "-TRYAGAIN") && strings.HasSuffix(reply, "by itself, outside MULTI")
	if reply != "[OK OK]" && !isRefused {
		c.t.Errorf("EXEC has answered %s", reply)
	}
}

func TestFlushDoesNotWaitForAStalledExecutor(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(_ *testing.T, c *txnCluster) {
		executor, others := c.bystanders()
		c.accept(others[0], "SET", "k", "v")
		c.stallExecutor(executor, 2*c.opts.Timeout)
		c.expect("OK", others[0], "FLUSHDB")
		c.expect("0", others[1], "EXISTS", "k")
	})
}
