package nodetest

import (
	"strings"
	"testing"
	"time"
)

// crashHalf kills two of four memory nodes. Every key keeps one replica or two.
func (o *operator) crashHalf() {
	o.kill("n3", false)
	o.kill("n4", false)
	o.pass(3 * time.Second)
}

func TestRecoveryReturnsPlacesToRestartedNodes(t *testing.T) {
	withMemoryNodes(t, 4, Options{}, func(o *operator) {
		o.leaveSpace(3) // The restarted nodes need the space that is reserved for clients.
		before := o.newestVersion()
		o.crashHalf()
		o.startExited()
		o.pass(8 * time.Second)
		must(o.t, o.run("n1", []string{"recover"}))
		o.expectAllKeysOn(4)
		if after := o.newestVersion(); after != before+1 {
			o.t.Errorf("the ring went from version %d to %d, want one change", before, after)
		}
	})
}

func TestRecoveryLeavesOutANodeThatIsTooSmall(t *testing.T) {
	withMemoryNodes(t, 4, Options{}, func(o *operator) {
		o.crashHalf()
		o.resize("n4", tinyStore)
		o.startExited()
		o.pass(8 * time.Second)
		must(o.t, o.run("n1", []string{"recover"}))
		o.pass(amplyLater)
		o.kill("n4", true)
		o.expectAllKeysOn(3)
	})
}

func TestForcedRemovalAdmitsNewNodesIfSpaceIsShort(t *testing.T) {
	withMemoryNodes(t, 4, Options{}, func(o *operator) {
		o.shrinkStores()
		o.crashHalf()
		for range 3 {
			o.start(o.newName())
		}
		o.pass(8 * time.Second)
		must(o.t, o.run("n1", []string{"forget", "n3", "--force"}))
		if members := o.c.Node("n1").NextRing().Members(); len(members) != 5 {
			o.t.Errorf("the next ring has %v, want the three new nodes too", members)
		}
		o.repairAndVerify(0)
	})
}

func TestLateNodesRescueAForcedRemovalThatLacksSpace(t *testing.T) {
	withMemoryNodes(t, 4, Options{}, func(o *operator) {
		o.shrinkStores()
		o.crashHalf()
		must(o.t, o.run("n1", []string{"forget", "n3", "--force"}))
		o.pass(8 * time.Second)
		if st := o.status("n1"); !strings.Contains(st.Problems[0].Do, "add a node named n3") {
			o.t.Errorf("the advice does not name n3: %+v", st.Problems)
		}
		for _, name := range []string{"n3", "n4"} {
			o.pass(amplyLater)
			if o.write("before "+name, 1) != 1 {
				o.t.Error("a write fails")
			}
			o.start(name)
		}
		o.expectAllKeysOn(4)
	})
}
