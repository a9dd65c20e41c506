package discovery

import (
	"fmt"
	"testing"
	"time"
)

func (c *cluster) setSlow(nodes ...string) {
	c.set(func() { c.slow = nodes })
	time.Sleep(time.Second)
}

// newNamesAt looks up new names, and returns how many of them a node gets.
func (c *cluster) newNamesAt(node, prefix string) (count int) {
	for i := range 20 {
		if c.agreed(fmt.Sprint(prefix, i)) == node {
			count++
		}
	}
	return count
}

func TestSlowNodeHasNoNamesUntilItRecovers(t *testing.T) {
	t.Parallel()
	simulate(t, 3, func(c *cluster) {
		slow := c.agreed(defaultMasterName)
		c.setSlow(slow)
		next := c.agreed(defaultMasterName)
		if next == slow || c.newNamesAt(slow, "during") > 0 {
			t.Errorf("%s is slow, but has names", slow)
		}
		c.setSlow()
		if got := c.agreed(defaultMasterName); got != next {
			t.Errorf("the recovery has moved the name from %s to %s", next, got)
		}
		if c.newNamesAt(slow, "after") == 0 {
			t.Errorf("%s has recovered, but gets no names", slow)
		}
	})
}

func TestNameStaysAtASlowNodeIfAllServingNodesAreSlow(t *testing.T) {
	t.Parallel()
	simulate(t, 3, func(c *cluster) {
		c.agreed(defaultMasterName)
		c.setSlow("n0", "n1")
		c.set(func() { c.busy = "n2" })
		time.Sleep(time.Second)
		master := func() Master {
			masters := c.nodes["n0"].Lookup(c.t.Context(), defaultMasterName).Masters
			if len(masters) == 0 {
				c.t.Fatal("the name has no node")
			}
			return masters[0]
		}
		before := master()
		time.Sleep(5 * time.Second)
		if after := master(); before.Node.Name == "n2" || after.Epoch != before.Epoch {
			t.Errorf("the master is %+v, and then %+v", before, after)
		}
	})
}
