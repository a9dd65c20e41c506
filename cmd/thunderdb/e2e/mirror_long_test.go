//go:build long

package e2e

import "testing"

// Partitions last until the isolated node has noticed them, and for many writes more.
func TestWatchMirrorAtLength(t *testing.T) {
	t.Parallel()
	c := startMirrorCluster(t, 100)
	faults := func() {
		c.surviveKill(c.executor())
		c.surviveKill(c.members[c.dice.IntN(len(c.members))])
		victim := c.dice.IntN(len(c.members))
		c.survive(func() {
			c.cut(victim)
			awaitStatus(t, c.members[victim], c.members[(victim+1)%len(c.members)].name, "down")
		}, func() { c.join(victim) })
	}
	faults()
	c.surviveJoin()
	repeat(t, 1, faults)
}
