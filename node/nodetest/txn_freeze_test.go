package nodetest

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/txn"
)

// These tests cover transactions on so many keys that they are validated beside the batches.

func TestTransactionOnManyKeysDelaysNoOther(t *testing.T) {
	t.Parallel()
	exists := append([]string{"EXISTS", "first"}, numberedKeys(15_000)...)
	for want, commands := range map[string][][]string{"[1]": {exists}, "[1 OK]": {exists, {"SET", "mark", "1"}}} {
		// The links are slow from the start. After a sudden rise, the executor's node may find itself slow, and resign.
		txnRounds(t, want, Options{Transit: &Transit{Delay: 30 * time.Millisecond}}, func(t *testing.T, c *txnCluster) {
			executor, _ := c.someExecutor()
			const script = "return redis.call('SET', KEYS[1], 1)"
			c.do(executor, "SCRIPT", "LOAD", script) // Storing it takes several round trips, with or without other transactions.
			reply := c.start(func() string {
				return c.runLarge(executor, largeTransaction{run: func(r *redisConn) string { return r.multi(commands...) }})
			})
			for len(reply) == 0 {
				began := time.Now()
				c.expect("OK", executor, "EVAL", script, "2", "a", "b")
				if time.Since(began) > time.Second {
					t.Errorf("another transaction took %v", time.Since(began))
				}
			}
			if got := <-reply; got != want {
				t.Errorf("got %.200q", got)
			}
		})
	}
}

func TestTransactionLimitsAllowSlowValidation(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		executor, _ := c.someExecutor()
		c.Network().TransitAll(Transit{Delay: 20 * time.Millisecond})
		if got := c.runLarge(executor, manyKeys); got != "[0 OK]" {
			t.Errorf("got %.300q", got)
		}
	})
}

// A count must complete the release of each claim that stands for a deleted key.
func TestCountDuringALargeWriteBackIsPrompt(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		executor, _ := c.someExecutor()
		const each = "for i = 1, 2000 do redis.call(ARGV[1], 'k' .. i, 'v') end return 1"
		c.expect("1", executor, "EVAL", each, "2", "a", "b", "SET")
		c.awaitNoClaims()
		c.Network().TransitAll(Transit{Delay: 5 * time.Millisecond})
		c.expect("1", executor, "EVAL", each, "2", "a", "b", "DEL")
		c.trap.arm(txn.StepWriteBack, 0, func(string) {})
		c.awaitVictim()
		began := time.Now()
		c.expect("2", executor, "DBSIZE")
		if time.Since(began) > 3*time.Second {
			t.Errorf("DBSIZE took %v", time.Since(began))
		}
	})
}

// A snapshot must read each key that was not written back when it opened.
func TestExportAfterALargeCommitIsPrompt(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		executor, _ := c.someExecutor()
		c.expect("1", executor, "EVAL", "for i = 1, 2000 do redis.call('SET', 'k' .. i, 'v') end return 1", "2", "a", "b")
		snapshot, err := c.process(executor).layer.Snapshot(t.Context(), new(node.ListRequest), 16)
		if err != nil {
			t.Fatal(err)
		}
		defer snapshot.Close(t.Context())
		c.awaitNoClaims()
		c.Network().TransitAll(Transit{Delay: 5 * time.Millisecond})
		began, seen := time.Now(), map[string]int{}
		err = snapshot.Visit(t.Context(), &node.Page{Complete: true}, func(e *node.Listed) error { seen[string(e.Key)]++; return nil })
		if keys := numberedKeys(2000); err != nil || time.Since(began) > 3*time.Second || slices.ContainsFunc(keys, func(key string) bool { return seen[key] != 1 }) {
			t.Errorf("got %d keys after %v: %v", len(seen), time.Since(began), err)
		}
	})
}

// A client that times out resends its script. The copy must wait instead of reading all keys again.
func TestResentDeletionOfAQueueWaitsForTheFirst(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		const fill = "for i = 1, 4000 do redis.call('RPUSH', 'queue', 'job:' .. i) redis.call('SET', 'job:' .. i, 1) end return 1"
		const drain = `local large, jobs = string.rep('x', 2e7), redis.call('LRANGE', 'queue', 0, -1)
			for _, job in ipairs(jobs) do redis.call('DEL', job) end redis.call('DEL', 'queue') return #jobs`
		_, others := c.someExecutor()
		c.expect("1", others[0], "EVAL", fill, "2", "a", "b")
		c.awaitNoClaims()
		c.Network().TransitAll(Transit{Delay: 2 * time.Millisecond})
		c.trap.arm(txn.StepClaim, 0, func(string) {})
		first := c.start(func() string { return c.do(others[0], "EVAL", drain, "2", "a", "b") })
		c.awaitVictim()
		fetches := c.fetches.Load()
		c.expect("0", others[1], "EVAL", drain, "2", "a", "b")
		if got, fetched := <-first, c.fetches.Load()-fetches; got != "4000" || fetched > 5 {
			t.Errorf("the first returned %q, and the second fetched keys %d times", got, fetched)
		}
	})
}

// readMany makes a script too large to be validated in a batch.
const readMany = "for i = 1, 1100 do redis.call('EXISTS', 'k' .. i) end "

// appendFrozen runs a script that appends "source" to "target", and calls meanwhile once that is frozen.
func (c *txnCluster) appendFrozen(through string, meanwhile func()) string {
	c.whileFrozen.Store(&meanwhile)
	return c.do(through, "EVAL", readMany+"redis.call('APPEND', 'target', redis.call('GET', 'source')) return redis.call('GET', 'target')", "2", "x", "y")
}

// The script has taken effect, so a reader that found the old value could order itself before it.
func TestFrozenKeyIsReadOnlyAfterTheCommit(t *testing.T) {
	t.Parallel()
	for name, read := range map[string][]string{
		"plain":         {"GET", "target"},
		"in a batch":    {"EVAL", "return redis.call('GET', KEYS[1])", "2", "target", "y"},
		"in background": {"EVAL", "local large = string.rep('x', 2e7) return redis.call('GET', KEYS[1])", "2", "target", "y"},
	} {
		txnRounds(t, name, Options{}, func(t *testing.T, c *txnCluster) {
			_, others := c.someExecutor()
			c.setEach(others[0], "source", "a", "target", "t")
			var reply <-chan string
			w := c.appendFrozen(others[0], func() {
				reply = c.start(func() string { return c.do(others[1], read...) })
				c.expect("OK", others[1], "EVAL", setBoth, "2", "a", "b", "unrelated")
				c.expect("a", others[1], "GET", "source")
				c.Pass(2 * time.Second)
			})
			if r := <-reply; w != "ta" || r != "ta" {
				t.Errorf("the writer got %q, and the reader %q", w, r)
			}
			c.awaitNoClaims()
		})
	}
}

// The reader has its copy of the key from before the freeze, but would take effect after it.
func TestFrozenKeyFailsTheValidationOfAnotherRun(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		_, others := c.someExecutor()
		c.setEach(others[0], "source", "a", "target", "t")
		reply := c.startGated(others[1], "target source "+strings.Join(numberedKeys(1100), " "))
		c.Pass(time.Second)
		w := c.appendFrozen(others[0], func() {
			c.atGate(func() {})
			c.Pass(2 * time.Second)
		})
		c.atGate(func() {})
		if r := <-reply; w != "ta" || r != "ta a" {
			t.Errorf("the writer got %q, and the reader %q", w, r)
		}
	})
}

func TestFrozenRunRepeatsAfterABlindWrite(t *testing.T) {
	t.Parallel()
	for key, want := range map[string]string{"source": "tnew", "target": "newa"} {
		txnRounds(t, key, Options{}, func(t *testing.T, c *txnCluster) {
			_, others := c.someExecutor()
			c.setEach(others[0], "source", "a", "target", "t")
			if got := c.appendFrozen(others[0], func() { c.expect("OK", others[1], "SET", key, "new") }); got != want {
				t.Errorf("got %q, want %q", got, want)
			}
			c.expect(want, others[1], "GET", "target")
			c.awaitNoClaims()
		})
	}
}

func TestFrozenRunCommitsOnceAfterATakeover(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		executor, others := c.someExecutor()
		c.setEach(others[0], "source", "a", "target", "t")
		c.trap.arm(txn.StepValidateAside, 0, c.Kill)
		c.expect("2", others[0], "EVAL", readMany+"return redis.call('APPEND', 'target', redis.call('GET', 'source'))", "2", "x", "y")
		c.expect("ta", others[1], "GET", "target")
		if slices.Contains(c.Live(), executor) {
			t.Error("the executor was not killed")
		}
	})
}

// The run reads "a" before both keys change, and "b" afterwards.
func TestLargeReadSeesOneMoment(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(c *txnCluster, through string){
		"plain writes":  func(c *txnCluster, through string) { c.setEach(through, "a", "new", "b", "new") },
		"a transaction": func(c *txnCluster, through string) { c.expect("OK", through, "EVAL", setBoth, "2", "a", "b", "new") },
	} {
		for _, claimed := range []bool{false, true} {
			txnRounds(t, fmt.Sprint(name, " ", claimed), Options{}, func(t *testing.T, c *txnCluster) {
				executor, others := c.someExecutor()
				c.expect("OK", executor, "EVAL", setBoth, "2", "a", "b", "old")
				if !claimed {
					c.awaitNoClaims()
				}
				reply := c.startGated(others[0], "a b "+strings.Join(numberedKeys(1100), " "))
				c.atGate(func() { change(c, others[1]) })
				c.atGate(func() {})
				if got := <-reply; got != "new new" {
					t.Errorf("got %q", got)
				}
			})
		}
	}
}

const setBoth = "return redis.call('MSET', KEYS[1], ARGV[1], KEYS[2], ARGV[1])"

// A purge changes the version that a read reports for every missing key of its partition.
func TestLargeReadIsNotRepeatedAfterAPurge(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		_, others := c.someExecutor()
		c.setEach(others[0], "a", "1", "b", "2")
		c.expect("2", others[0], "DEL", "first", "second")
		c.awaitNoClaims()
		c.Pass(3 * time.Second) // the run keeps newer tombstones
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
		defer cancel()
		reply := c.start(func() string {
			args := bytes.Fields([]byte("a b " + strings.Join(numberedKeys(1100), " ")))
			answer, err := c.process(others[0]).layer.Do(ctx, txn.Request{Program: "gated", Args: args})
			return fmt.Sprintf("%s %v", answer, err)
		})
		c.atGate(func() {
			c.Await("the purge", func() error {
				if stats := c.Store(others[0]).Stats(0); stats.Entries > stats.Keys {
					return fmt.Errorf("%+v", stats)
				}
				return nil
			})
		})
		select {
		case got := <-reply:
			if got != "1 2 <nil>" {
				t.Errorf("got %q", got)
			}
		case <-c.gate:
			t.Error("the program ran again")
			c.gate <- ""
		}
	})
}
