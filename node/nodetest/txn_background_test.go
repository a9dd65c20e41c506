package nodetest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/txn"
)

// gatedProgram reads the key args[0], and waits until the test passes the gate. Then it returns the
// elements of a list, or else appends "!" to a string and returns what it has read. Given a second
// key, it reads that after the gate, and returns both strings. It reads any further keys before the gate,
// and deletes them if the second key is "delete".
func (c *txnCluster) gatedProgram(tx *txn.Tx, args [][]byte) (answer []byte, err error) {
	defer collection.Recover(&err)
	if tx.Use(work.Scratch, 16<<20) != nil { // too much for a batch
		return nil, nil
	}
	var e kv.Entry
	if found := tx.Get(args[0]); found != nil {
		e = *found
	}
	further := args[min(2, len(args)):]
	for _, key := range further {
		tx.Prefetch(key)
	}
	for _, key := range further {
		tx.Get(key)
	}
	for passed := false; !passed; {
		select {
		case c.gate <- "":
			<-c.gate
			passed = true
		case <-time.After(time.Millisecond):
		}
		if _, err := tx.Yield(); err != nil {
			return nil, err
		}
	}
	for i := 0; i < len(further) && string(args[1]) == "delete"; i++ {
		tx.Delete(further[i])
	}
	if len(args) > 1 {
		return fmt.Appendf(nil, "%s %s", e.Value, tx.Entry(args[1]).Value), nil
	}
	if collection.TreeOf(&e) == 0 {
		tx.Set(args[0], kv.Entry{Value: fmt.Appendf(nil, "%s!", e.Value)})
		return e.Value, nil
	}
	list, err := collection.OpenPaged(collection.List, e.Value, tx.Pages())
	for _, element := range list.All() {
		answer = fmt.Appendf(answer, "%s ", strings.TrimRight(string(element.Name), "."))
	}
	return answer, err
}

// atGate waits until gatedProgram has read its key, and lets it continue after calling meanwhile.
func (c *txnCluster) atGate(meanwhile func()) {
	c.t.Helper()
	select {
	case <-c.gate:
	case <-time.After(time.Minute):
		c.t.Fatal("the program did not reach the gate")
	}
	defer func() { c.gate <- "" }()
	meanwhile()
}

// start runs f concurrently, and returns a channel with its result.
func (c *txnCluster) start(f func() string) <-chan string {
	result := make(chan string, 1)
	c.running.Go(func() { result <- f() })
	return result
}

func (c *txnCluster) startGated(name, keys string) <-chan string {
	return c.start(func() string {
		answer, err := c.process(name).layer.Do(c.t.Context(), txn.Request{Program: "gated", Args: bytes.Fields([]byte(keys))})
		if err != nil {
			return "-" + err.Error()
		}
		return string(answer)
	})
}

// awaitFreeMemory fails the test if any node's pool stays in use.
func (c *txnCluster) awaitFreeMemory() {
	c.t.Helper()
	for _, name := range c.Live() {
		c.Await("the pool of "+name+" to be free", func() error {
			if stats := c.process(name).layer.Memory().Stats(); stats.Used != 0 || stats.Waiting != 0 {
				return fmt.Errorf("%+v", stats)
			}
			return nil
		})
	}
}

// push appends padded numbers in [from, to) to a list.
func (c *txnCluster) push(name, key string, from, to int) {
	c.t.Helper()
	args := []string{"RPUSH", key}
	for i := from; i < to; i++ {
		args = append(args, pad(strconv.Itoa(i)))
	}
	if reply := c.do(name, args...); failed(reply) {
		c.t.Fatalf("RPUSH: %s", reply)
	}
}

func sequence(from, to int) string {
	var all []string
	for i := from; i < to; i++ {
		all = append(all, strconv.Itoa(i))
	}
	return strings.Join(all, " ")
}

func TestLongTransactionDelaysNobody(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		_, others := c.someExecutor()
		long := c.startGated(others[0], "first")
		c.atGate(func() {
			for _, name := range three { // its own node and its own key too
				c.expect("0", name, "MSETNX", "first", "x", "second", "y")
			}
			c.expect("OK", others[0], "RENAME", "second", "third")
		})
		if got := <-long; got != "1" {
			t.Errorf("the long transaction got %q", got)
		}
		c.expect("[1! 2]", others[1], "MGET", "first", "third")
		c.awaitFreeMemory()
	})
}

// After a conflict, only the writers of its keys wait for the second run, and no update is lost.
func TestLongTransactionCommitsOnABusyKey(t *testing.T) {
	t.Parallel()
	for name, write := range map[string][]string{
		"plain write": {"APPEND", "first", "+"},
		"transaction": {"EVAL", "return redis.call('APPEND', KEYS[1], '+')", "2", "first", "second"},
	} {
		txnRounds(t, name, Options{}, func(t *testing.T, c *txnCluster) {
			_, others := c.someExecutor()
			long := c.startGated(others[0], "first")
			c.atGate(func() { c.expect("2", others[1], write...) })
			var waiting <-chan string
			c.atGate(func() {
				waiting = c.start(func() string { return c.do(others[1], write...) })
				c.Pass(100 * time.Millisecond)
				c.expect("1+", others[1], "GET", "first")
				c.expect("1", others[1], "MSETNX", "a", "1", "b", "2")
			})
			if got, length := <-long, <-waiting; got != "1+" || length != "4" {
				t.Errorf("the long transaction read %q, and the write behind it returned %s", got, length)
			}
			c.expect("1+!+", others[0], "GET", "first")
			c.awaitNoClaims()
		})
	}
}

func TestLongTransactionCommitsDespiteScatteredWrites(t *testing.T) {
	t.Parallel()
	txnRounds(t, "plain writes", Options{}, func(t *testing.T, c *txnCluster) {
		_, others := c.someExecutor()
		keys := numberedKeys(200)
		c.setEach(others[1], strings.Fields(strings.Join(keys, " old ")+" old")...)
		long := c.startGated(others[0], "first delete "+strings.Join(keys, " "))
		c.atGate(func() {
			for _, key := range keys[:10] {
				c.expect("OK", others[1], "SET", key, "before")
			}
		})
		var waiting <-chan string
		c.atGate(func() {
			waiting = c.start(func() string { return c.do(others[1], "SET", keys[50], "after") })
			c.Pass(100 * time.Millisecond)
		})
		if got, set := <-long, <-waiting; got != "1 " || set != "OK" {
			t.Errorf("the long transaction returned %q, and the write behind it %q", got, set)
		}
		c.expect("0", others[0], "EXISTS", keys[0])
		c.expect("after", others[0], "GET", keys[50])
	})
}

func TestLongReadSeesOneStateOfABusyList(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		executor, others := c.someExecutor()
		c.push(executor, "list", 0, 1000) // more than the executor caches
		c.Pass(2 * time.Second)
		c.push(executor, "list", 1000, 1010)
		long := c.startGated(others[0], "list")
		c.atGate(func() {
			for i := range 20 {
				c.expect("OK", others[1], "LSET", "list", strconv.Itoa(50*i), pad("changed"))
			}
			c.push(others[1], "list", 1010, 1500)
			c.Pass(3 * time.Second) // until the changes are written back
		})
		if got := <-long; got != sequence(0, 1010)+" " {
			t.Errorf("got %.300q", got)
		}
	})
}

func TestLongReadOfBusyKeysIsConsistentAndLocksNothing(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		_, others := c.someExecutor()
		long := c.startGated(others[0], "first second")
		for _, value := range []string{"a", "b"} {
			c.atGate(func() {
				conn := c.dial(others[1])
				defer conn.close()
				if got := conn.multi([]string{"SET", "first", value}, []string{"SET", "second", value}); got != "[OK OK]" {
					t.Errorf("the write got %s", got)
				}
			})
		}
		if got := <-long; got != "a a" {
			t.Errorf("got %q", got)
		}
	})
}

func TestSecondAttemptThatDoesNotEndLosesItsLocks(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		_, others := c.someExecutor()
		long := c.startGated(others[0], "first")
		c.atGate(func() { c.expect("2", others[1], "APPEND", "first", "+") })
		c.Pass(100 * time.Millisecond)
		began := time.Now()
		c.expect("3", others[1], "APPEND", "first", "+")
		if time.Since(began) > time.Second {
			t.Errorf("the writer waited for %v of simulated time", time.Since(began))
		}
		if got := <-long; !failed(got) {
			t.Errorf("got %q", got)
		}
	})
}

func TestEndlessTransactionFailsBeforeItsDeadline(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		_, others := c.someExecutor()
		if got := <-c.startGated(others[0], "first"); !strings.Contains(got, "nothing was changed: it exceeded the time limit") {
			t.Errorf("got %q", got)
		}
		c.awaitFreeMemory()
	})
}

// An outage has used most of the request's time, so a retry may well succeed.
func TestTransactionThatStartsLateMayBeRetried(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		executor, _ := c.someExecutor()
		c.stall.Store(int64(7 * time.Second))
		stalled := c.start(func() string { return c.do(executor, "MSETNX", "first", "1", "other", "2") })
		c.Pass(100 * time.Millisecond)
		_, err := c.process(executor).layer.Do(t.Context(), txn.Request{Program: "gated", Args: [][]byte{[]byte("first")}})
		if !errors.Is(err, peer.ErrNotSent) || !strings.Contains(err.Error(), "too little time") {
			t.Errorf("got %v, want an error that allows a retry", err)
		}
		<-stalled
	})
}

// Many round trips would be the transaction's own fault, but one long wait for the executor is not.
func TestLargeTransactionThatWaitsThroughAStallMayBeRetried(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		executor, _ := c.someExecutor()
		conn := c.dial(executor)
		defer conn.close()
		c.accept(executor, incrAll("x", "y")...) // the transaction must get these from a batch
		c.stall.Store(int64(9500 * time.Millisecond))
		got := conn.multi(append([]string{"EXISTS"}, numberedKeys(1100)...), []string{"INCR", "x"})
		if !notExecuted(got) {
			t.Errorf("got %q, want an error that allows a retry", got)
		}
	})
}

func TestSmallTransactionOnSlowLinksMayBeRetried(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		const script = "local key = 'link0' while key do key = redis.call('GET', key) end return redis.call('INCR', 'walks')"
		executor, _ := c.someExecutor()
		for i := range 40 { // each read needs the result of the one before
			c.expect("OK", executor, "SET", fmt.Sprint("link", i), fmt.Sprint("link", i+1))
		}
		c.longEvery.Store(1)
		c.Network().TransitAll(Transit{Delay: 200 * time.Millisecond})
		if got := c.do(executor, "EVAL", script, "0"); !notExecuted(got) {
			t.Errorf("got %q, want an error that allows a retry", got)
		}
	})
}

// On a healthy network, this transaction takes milliseconds.
func TestWideTransactionOnSlowLinksMayBeRetried(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		const script = `for i = 1, 1100 do redis.call('GET', 'k' .. i) end
			local key = 'link0' while key do key = redis.call('GET', key) end return redis.call('INCR', 'walks')`
		executor, _ := c.someExecutor()
		for i := range 40 { // each read needs the result of the one before
			c.expect("OK", executor, "SET", fmt.Sprint("link", i), fmt.Sprint("link", i+1))
		}
		c.longEvery.Store(1)
		c.Network().TransitAll(Transit{Delay: 200 * time.Millisecond})
		if got := c.do(executor, "EVAL", script, "0"); !notExecuted(got) {
			t.Errorf("got %q, want an error that allows a retry", got)
		}
	})
}

func TestScriptThatGetsNoCPUReportsTheOverload(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{Nodes: []string{"n1"}}, func(t *testing.T, c *txnCluster) {
		const script = "local large = string.rep('x', 16e6) return redis.call('INCR', KEYS[1])"
		busy, stop := context.WithCancel(t.Context())
		defer stop()
		for range runtime.GOMAXPROCS(0) {
			c.running.Go(func() {
				_, _ = c.process("n1").layer.Memory().Run(busy, 0, func(*work.Task) error {
					<-busy.Done()
					return busy.Err()
				})
			})
		}
		synctest.Wait()
		for _, keys := range [][]string{{"1", "a"}, {"2", "a", "b"}} { // at the client's node, and at an executor
			got := c.do("n1", append([]string{"EVAL", script}, keys...)...)
			got = strings.Replace(got, "-UNAVAILABLE", "-TRYAGAIN", 1) // its code where resending may be unsafe
			if !strings.HasPrefix(got, "-TRYAGAIN") || !strings.Contains(got, "waited for other long scripts") {
				t.Errorf("with the keys %v: %s", keys[1:], got)
			}
		}
		stop()
		c.expect("1", "n1", "EVAL", script, "2", "a", "b")
	})
}

// If each kept its CPU until it had committed, a node with two cores would need a batch for each.
func TestSmallBackgroundRunsCommitTogether(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		const clients = 200
		executor, _ := c.someExecutor()
		c.longEvery.Store(1)
		before := c.claimSteps.Load()
		var replies []<-chan string
		for i := range clients {
			replies = append(replies, c.start(func() string { return c.do(executor, incrAll(fmt.Sprint("a", i), fmt.Sprint("b", i))...) }))
		}
		for _, reply := range replies {
			if got := <-reply; got != "[1 1]" {
				t.Fatalf("got %s", got)
			}
		}
		batches, long := c.claimSteps.Load()-before, c.total(func(s txn.Stats) int64 { return s.Background })
		if long < clients || batches > clients/2 {
			t.Errorf("%d background runs committed in %d batches", long, batches)
		}
	})
}

func TestLongTransactionRunsOnceAcrossATakeover(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		executor, others := c.someExecutor()
		long := c.startGated(others[0], "first")
		c.atGate(func() { c.Kill(executor) })
		c.atGate(func() {})
		if got := <-long; got != "1" {
			t.Errorf("got %q", got)
		}
		c.expect("1!", others[1], "GET", "first")
	})
}

// A transaction with many keys claims them in several batches.
func TestTransactionOnManyKeysCommitsWhole(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		executor, others := c.someExecutor()
		set, keys := []string{"MSETNX"}, []string{"EXISTS"}
		for i := range 1500 {
			set, keys = append(set, fmt.Sprint("k", i), "v"), append(keys, fmt.Sprint("k", i))
		}
		c.expect("1", others[0], set...)
		if n := c.process(executor).layer.Stats().Background; n != 1 {
			t.Errorf("%d requests ran in the background", n)
		}
		c.expect("1500", others[1], keys...)
		c.awaitNoClaims()
	})
}

// stallExecutor keeps the executor in one batch for a time.
func (c *txnCluster) stallExecutor(through string, d time.Duration) {
	c.stall.Store(int64(d))
	c.running.Go(func() { c.do(through, "MSETNX", "first", "1", "second", "2") })
	c.Await("the executor to stall", func() error {
		if c.stall.Load() != 0 {
			return errors.New("it has not reached the step")
		}
		return nil
	})
}

func TestTimedOutTransactionDoesNotCommitLater(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		executor, others := c.someExecutor()
		for _, name := range three {
			c.expect("0", name, "MSETNX", "first", "1", "second", "2")
		}
		c.stallExecutor(executor, 3*time.Second)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := c.runCondTxnIn(ctx, others[0], `{"then":[{"op":"put","key":"k","value":"old"},{"op":"put","key":"j","value":"old"}]}`); err == nil {
			t.Fatal("the transaction did not time out")
		}
		c.Pass(kv.MaxAhead)
		c.expect("OK", others[0], "SET", "k", "new")
		c.Pass(5 * time.Second)
		c.expect("[new nil]", others[1], "MGET", "k", "j")
	})
}

func TestTimeInTransitCountsAgainstTheDeadline(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		executor, others := c.someExecutor()
		c.expect("0", others[0], "MSETNX", "first", "1", "second", "2")
		c.Network().Transit(others[0], executor, Transit{Delay: 300 * time.Millisecond})
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
		defer cancel()
		if err := c.runCondTxnIn(ctx, others[0], `{"then":[{"op":"put","key":"k","value":"late"},{"op":"put","key":"j","value":"late"}]}`); err == nil {
			t.Fatal("the transaction did not time out")
		}
		c.Network().Transit(others[0], executor, Transit{}) // only its frame is slow
		c.Pass(2 * time.Second)
		c.expect("[nil nil]", others[1], "MGET", "k", "j")
	})
}

func TestClientThatLeavesWhileTheExecutorIsBusyTakesNothing(t *testing.T) {
	t.Parallel()
	for _, blocked := range []bool{true, false} {
		for _, local := range []bool{true, false} {
			txnRounds(t, fmt.Sprintf("blocked=%t,local=%t,", blocked, local), Options{}, func(t *testing.T, c *txnCluster) {
				waiter, others := c.someExecutor()
				if !local {
					waiter, others[0] = others[0], waiter
				}
				for _, name := range three {
					c.expect("0", name, "EVAL", "return redis.call('LLEN', KEYS[1])", "2", "queue", "other")
				}
				conn := c.dial(waiter)
				pop := func() {
					conn.conn.Write([]byte("BLPOP queue 0\r\n"))
					c.Pass(300 * time.Millisecond)
				}
				if blocked {
					pop()
				}
				c.stallExecutor(others[0], 2*time.Second)
				c.Pass(300 * time.Millisecond) // the waiter's node has a frame in flight
				pushed := c.start(func() string {
					return c.do(others[1], "EVAL", "return redis.call('RPUSH', KEYS[1], 'job')", "2", "queue", "other")
				})
				c.Pass(100 * time.Millisecond)
				if !blocked {
					pop()
				}
				conn.close()
				synctest.Wait()
				if got := <-pushed; got != "1" {
					t.Errorf("the push returned %s", got)
				}
				c.Pass(time.Second)
				c.expect("[job]", others[1], "LRANGE", "queue", "0", "-1")
			})
		}
	}
}
