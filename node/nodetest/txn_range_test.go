package nodetest

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	api "github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn"
)

var treeRange = api.KeyRange{Prefix: "tree/"}

// runTxn sends operations to a node's HTTP API. It returns the count of each deletion of a range, and the keys of each listing.
func (c *txnCluster) runTxn(through string, ops ...api.TxnOp) (string, error) {
	transport := &http.Transport{DialContext: c.dialHTTP}
	defer transport.CloseIdleConnections()
	client, err := api.Options{HTTP: &http.Client{Transport: transport}, Timeout: 2 * c.opts.Timeout}.New(through)
	if err != nil {
		return "", err
	}
	result, err := client.Txn(c.t.Context(), api.Txn{Then: ops})
	if err != nil {
		return "", err
	}
	var parts []string
	for _, r := range result.Results {
		if r.Count != nil {
			parts = append(parts, fmt.Sprint(*r.Count))
		}
		for _, k := range r.Keys {
			parts = append(parts, k.RawKey())
		}
	}
	return strings.Join(parts, " "), nil
}

func (c *txnCluster) expectTxn(want, through string, ops ...api.TxnOp) {
	c.t.Helper()
	if got, err := c.runTxn(through, ops...); got != want || err != nil {
		c.t.Errorf("got %.200q and the error %v, want %q", got, err, want)
	}
}

// beforeValidation runs a transaction, and calls meanwhile after its scan and its claims.
func (c *txnCluster) beforeValidation(transaction, meanwhile func()) {
	c.t.Helper()
	c.stall.Store(int64(300 * time.Millisecond))
	var running sync.WaitGroup
	running.Go(transaction)
	for c.stall.Load() != 0 {
		c.Pass(time.Millisecond)
	}
	meanwhile()
	running.Wait()
}

// fillTree stores a number of keys below the prefix of treeRange. options are those of SET.
func (c *txnCluster) fillTree(count int, options func(i int) []string) {
	c.t.Helper()
	var commands [][]string
	for i := range count {
		commands = append(commands, append([]string{"SET", fmt.Sprintf("tree/%05d", i), "v"}, options(i)...))
	}
	for _, reply := range c.pipeline("n1", commands...) {
		if reply != "OK" {
			c.t.Fatal(reply)
		}
	}
}

func noOptions(int) []string { return nil }

// keepWriting calls write with rising numbers until stop is called, which returns how many calls there were. The pause
// sets its rate on the simulated clock.
func (c *txnCluster) keepWriting(pause time.Duration, write func(n int)) (stop func() int) {
	var isStopped atomic.Bool
	var writing sync.WaitGroup
	written := 0
	writing.Go(func() {
		for ; !isStopped.Load(); written++ {
			write(written)
			time.Sleep(pause)
		}
	})
	return func() int {
		isStopped.Store(true)
		writing.Wait()
		return written
	}
}

var slowLinks = Options{Transit: &Transit{Delay: time.Millisecond}}

func TestRangeIncludesAKeyThatWasAddedAfterItsScan(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		ops  []api.TxnOp
		want string
	}{
		"a deletion ":         {[]api.TxnOp{api.TxnDeleteRange(treeRange)}, "2"},
		"a listing ":          {[]api.TxnOp{api.TxnList(treeRange, 0)}, "tree/a tree/b"},
		"a reverse listing ":  {[]api.TxnOp{api.TxnList(api.KeyRange{Prefix: "tree/", Reverse: true}, 1)}, "tree/b"},
		"a read of that key ": {[]api.TxnOp{api.TxnList(treeRange, 0), api.TxnGet("tree/b")}, "tree/a tree/b"},
	} {
		txnRounds(t, name, Options{}, func(_ *testing.T, c *txnCluster) {
			c.accept("n1", "SET", "tree/a", "v")
			c.beforeValidation(func() { c.expectTxn(test.want, "n2", test.ops...) }, func() { c.accept("n3", "SET", "tree/b", "v") })
		})
	}
}

func TestRangeIncludesAKeyThatIsAddedWhileItsRunIsFrozen(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", slowLinks, func(_ *testing.T, c *txnCluster) {
		c.fillTree(wideKeys, noOptions)
		c.trap.arm(txn.StepClaim, 1, func(string) { c.accept("n3", "SET", "tree/late", "v") })
		c.expectTxn(fmt.Sprint(wideKeys+1), "n2", api.TxnDeleteRange(treeRange))
		c.expect("[]", "n1", "KEYS", "tree/*")
	})
}

// A listing that took the tombstone for a fact could be followed by a read that finds the value.
func TestRangeCompletesADeletionThatOnlyOneReplicaHas(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{RepairEvery: time.Hour}, func(t *testing.T, c *txnCluster) {
		executor, others := c.bystanders()
		c.accept("n1", "SET", "tree/a", "v")
		c.Pass(time.Second)
		tombstone := kv.Entry{Key: []byte("tree/a"), Version: kv.Version{Time: kv.Reading(time.Now().UnixMilli()), Node: 1}, Deleted: true}
		must(t, c.Store(executor).Apply(t.Context(), []kv.Entry{tombstone}, make([]kv.Applied, 1)))
		c.expectTxn("", executor, api.TxnList(treeRange, 0))
		c.Kill(executor)
		c.expect("0", others[0], "EXISTS", "tree/a")
	})
}

func TestRangeSeesTheEarlierTransactionsOfItsBatch(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(_ *testing.T, c *txnCluster) {
		executor, others := c.bystanders()
		c.accept(others[1], "MSETNX", "tree/x", "v", "tree/y", "v") // The new keys are cached, and so the next request misses none.
		c.accept(others[1], "DEL", "tree/x", "tree/y")
		c.stallExecutor(executor, 300*time.Millisecond)
		set := c.start(func() string { return c.do(others[1], "MSETNX", "tree/x", "v", "tree/y", "v") })
		c.Pass(100 * time.Millisecond)
		c.expectTxn("2", others[0], api.TxnDeleteRange(treeRange))
		if reply := <-set; reply != "1" {
			c.t.Errorf("MSETNX has answered %s", reply)
		}
	})
}

func TestRangeFailsDefinitelyBesideAWriterOfNewKeys(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", slowLinks, func(t *testing.T, c *txnCluster) {
		c.accept("n1", "SET", "tree/0", "v")
		var slowest time.Duration
		stopOutside := c.keepWriting(time.Millisecond, func(n int) {
			began := time.Now()
			c.accept("n3", "SET", fmt.Sprint("other/", n), "v")
			slowest = max(slowest, time.Since(began))
		})
		stopInside := c.keepWriting(0, func(n int) { c.accept("n1", "SET", fmt.Sprint("tree/new", n), "v") })
		began := time.Now()
		_, err := c.runTxn("n2", api.TxnDeleteRange(treeRange), api.TxnPut("marker", nil))
		took := time.Since(began)
		c.expectTxn("tree/0", "n2", api.TxnList(api.KeyRange{Prefix: "tree/", End: "tree/new"}, 0))
		c.expectTxn("tree/0", "n2", api.TxnList(treeRange, 1)) // The new keys follow the first two.
		stopInside()
		stopOutside()
		if !errors.Is(err, api.ErrConflict) || errors.Is(err, api.ErrUnclear) || took > c.opts.Timeout/2 {
			t.Errorf("got %v after %v, want a conflict well before the timeout", err, took)
		}
		c.expect("0", "n1", "EXISTS", "marker")
		if slowest > 20*time.Millisecond {
			t.Errorf("a write outside the range took %v", slowest)
		}
	})
}

func TestLargeRangeIsDeletedBesideTransactionsThatAddKeys(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", slowLinks, func(t *testing.T, c *txnCluster) {
		c.fillTree(wideKeys, noOptions)
		c.accept("n1", "SET", "tree/moving0", "v")
		stop := c.keepWriting(0, func(n int) { c.do("n1", "RENAME", fmt.Sprint("tree/moving", n), fmt.Sprint("tree/moving", n+1)) })
		c.expectTxn(fmt.Sprint(wideKeys+1), "n2", api.TxnDeleteRange(treeRange))
		stop()
		c.expect("[]", "n1", "KEYS", "tree/*")
	})
}

func TestLargeRangeIsDeletedWhileItsKeysExpire(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", slowLinks, func(t *testing.T, c *txnCluster) {
		first := time.Now().Add(2 * time.Second)
		c.fillTree(3*wideKeys, func(i int) []string { return []string{"PXAT", fmt.Sprint(first.UnixMilli() + int64(i))} })
		c.Pass(time.Until(first))
		_, err := c.runTxn("n2", api.TxnDeleteRange(treeRange))
		must(t, err)
		c.expect("[]", "n1", "KEYS", "tree/*")
		if repeats := c.repeats.Load(); repeats != 1 {
			t.Errorf("the run was repeated %d times, want once", repeats)
		}
	})
}

func TestRangePassesManyTombstones(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(_ *testing.T, c *txnCluster) {
		c.fillTree(2*wideKeys, func(int) []string { return []string{"PX", "100"} })
		c.accept("n1", "MSET", "tree/y", "v", "tree/z", "v")
		c.Pass(time.Second)
		c.expectTxn("tree/y 2", "n2", api.TxnList(treeRange, 1), api.TxnDeleteRange(treeRange))
	})
}

func TestKeysShowsOneNameOfARenamedKeyOnManyPages(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", slowLinks, func(t *testing.T, c *txnCluster) {
		const keys = 10_500
		c.fillTree(keys, noOptions)
		c.accept("n1", "SET", "tree/moving0", "v")
		stop := c.keepWriting(0, func(n int) { c.accept("n1", "RENAME", fmt.Sprint("tree/moving", n), fmt.Sprint("tree/moving", n+1)) })
		defer stop()
		for range 6 {
			reply := c.do("n2", "KEYS", "tree/*")
			if names := strings.Count(reply, "moving"); names != 1 || strings.Count(reply, "tree/") != keys+1 {
				t.Errorf("KEYS has %d names of the renamed key: %.100s", names, reply)
			}
		}
	})
}

func TestKeysFailsIfManyKeysAppearMeanwhile(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", slowLinks, func(t *testing.T, c *txnCluster) {
		long := strings.Repeat("k", 1000)
		c.fillTree(10_500, noOptions)
		c.accept("n1", "MSET", "tree/a", "v", "tree/b", "v")
		c.Network().Transit("n2", "n1", Transit{Delay: 300 * time.Millisecond})
		c.Network().Transit("n2", "n3", Transit{Delay: 300 * time.Millisecond})
		stop := c.keepWriting(100*time.Millisecond, func(n int) {
			command := []string{"MSET"}
			for i := range 400 {
				command = append(command, fmt.Sprint("tree/", long, n, "/", i), "v")
			}
			c.accept("n1", command...)
		})
		defer stop()
		if reply := c.do("n2", "KEYS", "tree/*"); !strings.HasPrefix(reply, "-ERR") || !strings.Contains(reply, "SCAN") {
			t.Errorf("KEYS has answered %.100s, want an error that names SCAN", reply)
		}
	})
}
