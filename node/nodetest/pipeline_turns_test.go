package nodetest

import (
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/txn"
	"github.com/thunderdb/thunderdb/txn/format"
)

// These tests are about pipelined commands that run in turn, and so can start long after they have arrived.

func TestPipelineDoesNotWaitForEachKeyOfAJournalThatIsDown(t *testing.T) {
	t.Parallel()
	for _, test := range []struct{ command, reply string }{{"INCR", "1"}, {"GET", "nil"}} {
		txnRounds(t, test.command+" ", Options{Replicas: 1}, func(t *testing.T, c *txnCluster) {
			victims := c.majorityOf(format.HeadKey(0))
			through := namesExcept(three, victims)[0]
			claimed := c.survivingKeys("claimed", 16, victims)
			free := c.survivingKeys("free", 16, victims)
			c.trap.arm(txn.StepCommit, 0, c.Kill)
			c.do(through, msetAll(claimed, "5")...)
			c.awaitVictim()
			c.Pass(gossipNotices)

			var keys []string
			for i := range claimed {
				keys = append(keys, claimed[i], free[i])
			}
			began := time.Now()
			got := c.pipeline(through, onEach(keys, test.command)...)
			if took := time.Since(began); took > 3*format.RequestTimeout {
				t.Errorf("the pipeline took %v", took)
			}
			for pair := range slices.Chunk(got, 2) {
				if !notExecuted(pair[0]) || pair[1] != test.reply {
					t.Fatalf("a claimed key and a free one return %q", pair)
				}
			}
		})
	}
}

func TestTimeToLiveCountsFromTheTurnOfItsCommand(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{Replicas: 1}, func(_ *testing.T, c *txnCluster) {
		keys := c.farAndNear("k", 2)
		c.expectEach("OK", "n1", [][]string{{"SET", keys[0], "1"}, {"SET", keys[1], "1", "PX", "40"}})
		c.expect("1", "n2", "GET", keys[1])
	})
}

func TestKilledConnectionStartsNoFurtherTurn(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{Replicas: 1}, func(t *testing.T, c *txnCluster) {
		keys := c.farAndNear("k", 2)
		var got []string
		var writing sync.WaitGroup
		writing.Go(func() { got = c.pipeline("n1", onEach(keys, "SET", "1")...) })
		c.Pass(farDelay / 5)
		c.do("n1", "CLIENT", "KILL", "TYPE", "normal")
		writing.Wait()
		if got[0] != "OK" || !notExecuted(got[1]) {
			t.Errorf("the pipeline returns %q", got)
		}
		c.expect("nil", "n2", "GET", keys[1])
	})
}

func TestSingleNodeInMemoryNeedsNoTransactionForItsOrder(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{Nodes: []string{"n1"}, Replicas: 1, nonBlocking: true}, func(t *testing.T, c *txnCluster) {
		keys := numberedKeys(32)
		c.expectEach("OK", "n1", onEach(keys, "SET", "1"))
		c.expectEach("2", "n1", onEach(keys, "INCR"))
		c.expectEach("2", "n1", onEach(keys, "GET"))
		c.expectEach("1", "n1", onEach(keys, "DEL"))
		c.pipeline("n1", repeated("SET a# 1;INCR b#;PUBLISH room x", len(keys))...)
		if commits := c.commits("n1"); commits > 0 {
			t.Errorf("commands on strings took %d commits", commits)
		}

		for _, key := range keys {
			c.expect("20", "n1", pushes(key, 0, 20)...)
		}
		c.awaitNoClaims()
		before := c.commits("n1")
		c.expectEach("21", "n1", onEach(keys, "RPUSH", "x"))
		if commits := c.commits("n1") - before; commits > 4 {
			t.Errorf("commands on large collections took %d commits", commits)
		}
	})
}

func TestShortMixedPipelineLeavesTheExecutorOfASingleNodeAlone(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{Nodes: []string{"n1"}, Replicas: 1}, func(t *testing.T, c *txnCluster) {
		c.pipeline("n1", repeated("SET a# 1;GET b#;INCR c#", 4)...)
		if commits := c.commits("n1"); commits > 0 {
			t.Errorf("the pipeline took %d commits", commits)
		}
	})
}

func TestPipelinesLeaveTheReserveOfANearlyFullStoreAlone(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", fullStores, func(t *testing.T, c *txnCluster) {
		executor, _ := c.someExecutor()
		value := strings.Repeat("v", 4000)
		keys := numberedKeys(2000)
		c.untilFull(func(n int) []string { return []string{"SET", keys[n], value} })
		before := c.commits(executor)
		c.expectEach("OK", "n1", onEach(keys[:32], "SET", "short"))
		if commits := c.commits(executor) - before; commits > 0 {
			t.Errorf("the pipeline took %d commits", commits)
		}
	})
}
