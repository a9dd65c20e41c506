package nodetest

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn"
)

// executorsOf starts the executors of journal 0 and of a tag's home. It returns them, and the other nodes.
func (c *txnCluster) executorsOf(tag string) (first, home string, rest []string) {
	first, rest = c.someExecutor()
	c.accept("n1", incrAll(tag+"a", tag+"b")...)
	home = c.executorOf(c.home(tag))
	return first, home, slices.DeleteFunc(rest, func(name string) bool { return name == home })
}

func TestTimeStandsStillWhileALongScriptWaitsForAHandoff(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		const script = `local before = redis.call('PTTL', 'lock') redis.call('LLEN', ARGV[1]) return {before, redis.call('PTTL', 'lock')}`
		list := c.tags(1)[0]
		c.expect("40", "n1", pushes(list, 0, 40)...)
		c.expect("OK", "n1", "SET", "lock", "token", "PX", "100000")
		c.Network().TransitAll(Transit{Delay: 5 * time.Millisecond})
		c.longEvery.Store(1)
		if got := elements(c.do("n1", "EVAL", script, "0", list)); len(got) != 2 || got[0] != got[1] {
			t.Errorf("one script saw the TTLs %s", got)
		}
	})
}

// Journal 0 has committed a header that gives a tree away, and both executors crash before it is stored. Other
// writes keep its successor from an early checkpoint.
func TestInterruptedTreeHandoffCompletesOnDemand(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{Nodes: five, Partitions: 64, retain: brief}, func(t *testing.T, c *txnCluster) {
		list := c.tags(1)[0]
		first, home, rest := c.executorsOf(list)
		conn := c.dial(rest[0])
		defer conn.close()
		conn.multi(pushes(list, 0, 40), []string{"INCR", "untagged"})
		c.Pass(3 * time.Second)
		c.trap.arm(txn.StepHandOff, 0, func(string) { c.Kill(first); c.Kill(home) })
		for range 2 {
			c.start(func() string { return c.do(home, "LINDEX", list, "0") })
			c.Pass(300 * time.Millisecond)
		}
		c.awaitVictim()
		c.Restart(home)
		c.Restart(first)
		busy := c.newClients(nil, 50*time.Millisecond)
		defer busy.stop()
		busy.start(busy.dice(0), func(context.Context) { c.do(rest[0], incrAll("x", "y")...) })
		c.Network().TransitAll(Transit{Delay: time.Millisecond})
		c.Pass(3 * time.Second)
		if got := conn.multi([]string{"LPOP", list}, []string{"INCR", "untagged"}); got != "[0 2]" {
			t.Errorf("got %s", got)
		}
	})
}

// Journal 0 has committed a header that gives a tree away, and is slow to store it. The receiver has restarted, so
// until then each journal says that the other has the tree.
func TestRequestWaitsForAStalledTreeHandoffWithoutSpinning(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{Nodes: five, Partitions: 64, retain: brief}, func(t *testing.T, c *txnCluster) {
		list := c.tags(1)[0]
		first, home, rest := c.executorsOf(list)
		conn := c.dial(rest[0])
		defer conn.close()
		conn.multi(pushes(list, 0, 40), []string{"INCR", "untagged"})
		c.Pass(3 * time.Second)
		c.trap.arm(txn.StepHandOff, 0, func(string) {
			c.Kill(home)
			c.handOffStall.Store(int64(4 * time.Second))
		})
		for range 2 {
			c.start(func() string { return c.do(home, "LINDEX", list, "0") })
			c.Pass(300 * time.Millisecond)
		}
		c.awaitVictim()
		c.Restart(home)

		runsBefore := c.process(first).layer.Stats().Runs
		if got := conn.multi([]string{"LPOP", list}, []string{"INCR", "untagged"}); got != "[0 2]" {
			t.Errorf("got %s", got)
		}
		if runs := c.process(first).layer.Stats().Runs - runsBefore; runs > 200 {
			t.Errorf("journal 0 ran programs %d times for one request", runs)
		}
	})
}

// The claim of a missing key waits at journal 0 for its waiter, whose node is slow.
func TestCountDuringAHandoff(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{Nodes: five, Partitions: 64}, func(_ *testing.T, c *txnCluster) {
		queue := c.tags(1)[0]
		first, _, rest := c.executorsOf(queue)
		c.block(rest[0], "BLPOP", queue, "5")
		c.Pass(3 * time.Second)
		c.Network().Transit(rest[0], first, Transit{Delay: 150 * time.Millisecond})
		c.start(func() string { return c.do(rest[1], "SMOVE", queue, "untagged", "member") })
		for range 10 {
			c.Pass(10 * time.Millisecond)
			c.expect("4", rest[1], "DBSIZE")
		}
	})
}

// Two journals may both sweep a tree, and the second finds its header missing. Then a late write restores that.
func TestScanFreesAHeaderThatWasMissingBefore(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		p, tree := c.process("n1"), "\x00\x00\x00\x00\x00\x00\x00\x01"
		_, err := p.layer.Do(t.Context(), txn.Request{Program: "sweep", Args: [][]byte{[]byte(tree)}})
		must(t, err)
		// Its seq is 1, and it has no pages and no key.
		header := kv.Entry{Key: namespace.Internal.Key([]byte("txn/tree/" + tree)), Value: []byte(tree + "\x00\x00\x00"), ContentType: claim.Internal}
		must(t, p.Substrate.DoAll(t.Context(), []kv.Op{{Verb: kv.Put, Entry: header}})[0].Err)
		_, err = p.layer.Do(t.Context(), txn.Request{Program: "scan"})
		must(t, err)
		c.awaitNoPages()
	})
}
