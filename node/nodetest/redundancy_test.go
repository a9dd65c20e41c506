package nodetest

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/health"
)

// withSlowTransfers runs a test on a cluster whose keys take several seconds to copy.
func withSlowTransfers(t *testing.T, members, replicas int, test func(*Cluster)) {
	Bubble(t, func(t *testing.T) {
		names := []string{"n1", "n2", "n3", "n4", "n5"}[:members]
		c := New(t, Options{Nodes: names, Replicas: replicas, TransferRate: 5_000, ReplaceAfter: time.Minute})
		value := strings.Repeat("v", 1000)
		for i := range 50 {
			must(t, c.Put("n1", fmt.Sprint(i), value, "all"))
			c.ledger.note(fmt.Sprint(i), value, Present)
		}
		test(c)
	})
}

// awaitRebalance waits until n1 knows of a rebalance.
func (c *Cluster) awaitRebalance() {
	c.Await("a rebalance", func() error {
		if c.Node("n1").NextRing() == nil {
			return errors.New("none has begun")
		}
		return nil
	})
}

func TestStatusIsOKOnlyOnceKeysSurviveAFailure(t *testing.T) {
	t.Parallel()
	start := func(names ...string) func(*Cluster) {
		return func(c *Cluster) {
			for _, name := range names {
				c.Start(name)
			}
		}
	}
	raise := func(c *Cluster) { must(c.t, c.Node("n1").SetReplicas(c.t.Context(), 3, node.ChangeOptions{})) }
	for name, test := range map[string]struct {
		members, replicas int
		change            func(*Cluster)
	}{
		"a third node joins":    {2, 3, start("n3")},
		"two nodes join one":    {1, 3, start("n2", "n3")},
		"three nodes join two":  {2, 3, start("n3", "n4", "n5")},
		"one replica becomes 3": {3, 1, raise},
		"two replicas become 3": {4, 2, raise},
		"a third node is delayed": {1, 3, func(c *Cluster) {
			c.Start("n2")
			c.awaitRebalance()
			c.Start("n3")
		}},
		"a member is replaced": {3, 3, func(c *Cluster) {
			c.Kill("n3")
			c.Pass(time.Minute)
			c.Start("n4")
		}},
		"two members are force-removed": {5, 3, func(c *Cluster) {
			c.Kill("n4")
			c.Kill("n5")
			c.Pass(10 * time.Second)
			must(c.t, c.Forget(c.t.Context(), "n1", "n4", true))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			withSlowTransfers(t, test.members, test.replicas, func(c *Cluster) {
				test.change(c)
				c.awaitRebalance()
				showedProgress := false
				c.Await("OK", func() error {
					st, err := c.Node("n1").Status(c.t.Context())
					must(c.t, err)
					if st.State == health.OK {
						return nil
					}
					hasProgress := func(p health.Problem) bool { return p.State == health.Degraded && strings.Contains(p.What, "%") }
					showedProgress = showedProgress || slices.ContainsFunc(st.Problems, hasProgress)
					return fmt.Errorf("it is %s: %+v", st.State, st.Problems)
				})
				if !showedProgress {
					c.t.Error("no status was DEGRADED with the progress")
				}
				c.Kill("n2")
				c.Pass(5 * time.Second)
				must(c.t, c.checkFates(Present, []string{"n1"}))
				for i := range 50 {
					must(c.t, c.Put("n1", fmt.Sprint(i), "new", ""))
				}
			})
		})
	}
}

func TestJoinToAHealthyClusterStaysOK(t *testing.T) {
	t.Parallel()
	withSlowTransfers(t, 3, 3, func(c *Cluster) {
		c.Start("n4")
		c.awaitRebalance()
		c.Pass(time.Second) // n4 has started.
		polls := 0
		for ; c.Node("n1").NextRing() != nil; polls++ {
			st, err := c.Node("n1").Status(c.t.Context())
			if err != nil || st.State != health.OK {
				c.t.Fatalf("the status is %s: %+v, %v", st.State, st.Problems, err)
			}
			c.Pass(pollEvery)
		}
		if polls == 0 {
			c.t.Error("the join ended before the first status")
		}
	})
}
