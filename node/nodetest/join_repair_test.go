package nodetest

import (
	"testing"
	"time"
)

// A full round of anti-entropy on every member would connect almost all pairs of nodes.
func TestJoinStartsNoFullRepairUnlessOneWasDeferred(t *testing.T) {
	t.Parallel()
	scenario(t, Options{RepairEvery: time.Hour, Detect: 300 * time.Millisecond}, func(t *testing.T, c *Cluster) {
		repairedSince := func(since time.Time) bool {
			c.AwaitSettled()
			c.Pass(5 * time.Second)
			return c.Node("n1").Upkeep().Compared.After(since)
		}
		c.Pass(5 * time.Second)
		began := time.Now()
		c.Start("n4")
		if repairedSince(began) {
			t.Error("the join started a full round")
		}

		// n3 returns during a rebalance, when nothing can be repaired.
		c.Kill("n3")
		c.Pass(time.Second)
		c.Start("n5")
		c.Pass(5 * time.Second)
		began = time.Now()
		c.Restart("n3")
		if !repairedSince(began) {
			t.Error("no full round followed the return of n3")
		}
	})
}
