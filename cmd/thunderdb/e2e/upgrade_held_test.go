package e2e

import (
	"fmt"
	"testing"
)

// This file upgrades clusters of 0.13.0 whose feature level is held below the floor.

func TestRollingUpgradeEndsAHoldBelowTheFloor(t *testing.T) {
	t.Parallel()
	forEachSample(t, func(s *sample) {
		nodes := s.startRelease(s.nodes(3, ""), "--hold-feature-level")
		load := startTraffic(s.t, seeded(s.t), true, nodes...)
		marked := "v"
		for i, n := range nodes {
			n.restartAs(binary)
			awaitReady(s.t, n)
			awaitMembers(s.t, nodes, len(nodes))
			for _, through := range nodes {
				through.awaitLevel()
				s.checkContents(through, marked)
			}
			load.more(100)
			marked = fmt.Sprint(i, "-")
			writeMarked(s.t, nodes[2], markedKeys, marked)
		}
		load.check(nodes...)
	}, "held-1", "held-2")
}

// At level 0, the other members still use the keys that the migration would move.
func TestNodeRefusesMembersAtLevel0AndHarmsNone(t *testing.T) {
	t.Parallel()
	forEachSample(t, func(s *sample) {
		nodes := s.startRelease(s.nodes(3, ""), "--hold-feature-level")
		first := nodes[0]
		earlier := first.program
		first.restartAs(binary)
		first.ends(s.t, "these members are at feature level 0")
		checkMarked(s.t, nodes[1], markedKeys, "v")

		first.program = earlier
		first.start()
		awaitMembers(s.t, nodes, len(nodes))
		awaitReady(s.t, first)
		if err := mentions(first.runOwn("status"), "held at 0"); err != nil {
			s.t.Error(err)
		}
		checkMarked(s.t, first, markedKeys, "v")
	}, "held-0")
}
