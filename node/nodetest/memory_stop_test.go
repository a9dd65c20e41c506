package nodetest

import (
	"slices"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/health"
)

// afterDrainTimeout is long enough for a memory node to give up draining.
const afterDrainTimeout = 20 * time.Second

// slowTransfers is a rate at which draining takes longer than that.
const slowTransfers = 300

// withMemoryNodes runs a test on a cluster with the memory store and some keys.
func withMemoryNodes(t *testing.T, size int, opts Options, test func(*operator)) {
	t.Helper()
	t.Parallel()
	Bubble(t, func(t *testing.T) {
		opts.Partitions = 32
		opts.Forgetful = true
		o := newOperator(t, size, opts)
		o.write("before", 128)
		o.pass(time.Second)
		test(o)
	})
}

// shrinkStores leaves the running nodes too little space for the data of another member.
func (o *operator) shrinkStores() { o.leaveSpace(15) }

// leaveSpace resizes the stores, so that each can grow by a percentage.
func (o *operator) leaveSpace(percent int64) {
	const large = 1 << 30
	for _, name := range o.c.Live() {
		o.resize(name, large)
		free, _ := o.c.life(name).store.Room()
		o.resize(name, 1+(large-free)*(100+percent)/100)
	}
}

func (o *operator) expectTerminating(want ...string) {
	o.t.Helper()
	if got := o.stillTerminating(); !slices.Equal(got, want) {
		o.t.Fatalf("%q are still running after SIGTERM, want %q", got, want)
	}
}

// expectAllKeysOn checks that the cluster becomes OK without an operator, with all keys and a number of members.
func (o *operator) expectAllKeysOn(members int) {
	o.t.Helper()
	if !o.recovers(20 * time.Minute) {
		o.t.Fatalf("not OK: %+v", o.status(o.unwell()[0]).Problems)
	}
	must(o.t, o.c.CheckSet())
	if got := o.c.Node("n1").Ring().Members(); len(got) != members {
		o.t.Errorf("the members are %v, want %d", got, members)
	}
}

func TestFullMemoryNodesRestartInTurn(t *testing.T) {
	withMemoryNodes(t, 6, Options{}, func(o *operator) {
		o.shrinkStores()
		o.terminate("n4", "n5", "n6")
		o.pass(afterDrainTimeout)
		if waiting := o.stillTerminating(); len(waiting) == 0 || len(waiting) == 3 {
			o.t.Fatalf("%q are waiting, want one or two nodes", waiting)
		}
		must(o.t, o.c.CheckSet())
		if st := o.status("n1"); st.State != health.Degraded || !o.stopped[st.Problems[0].Node] {
			o.t.Errorf("the status is %s: %+v; want degraded, and first the node to start", st.State, st.Problems)
		}
		o.completeRestarts()
		o.expectAllKeysOn(6)
	})
}

func TestSlowMemoryNodesAllLeaveWithoutARestart(t *testing.T) {
	withMemoryNodes(t, 6, Options{TransferRate: slowTransfers}, func(o *operator) {
		o.terminate("n4", "n5", "n6")
		o.pass(afterDrainTimeout)
		if len(o.stillTerminating()) == 0 {
			o.t.Fatal("no node is waiting")
		}
		o.expectAllKeysOn(3)
		for _, name := range []string{"n4", "n5", "n6"} {
			must(o.t, o.c.AwaitEnd(name))
		}
	})
}

func TestMemoryNodeWaitsForAMemberThatHasJustCrashed(t *testing.T) {
	withMemoryNodes(t, 4, Options{}, func(o *operator) {
		o.shrinkStores()
		o.kill("n3", false)
		o.terminate("n4")
		o.pass(afterDrainTimeout)
		o.expectTerminating("n4")
		o.completeRestarts()
		o.expectAllKeysOn(4)
	})
}

func TestMemoryNodesOutlastAPartition(t *testing.T) {
	withMemoryNodes(t, 6, Options{}, func(o *operator) {
		o.c.Partition([]string{"n1", "n2", "n3"}, []string{"n4", "n5", "n6"})
		o.pass(3 * time.Second)
		o.terminate("n4", "n5", "n6")
		o.pass(afterDrainTimeout)
		o.expectTerminating("n4", "n5", "n6")
		o.c.Heal()
		o.completeRestarts()
		o.expectAllKeysOn(6)
	})
}

func TestLeavingMemoryNodeKeepsTheOnlyCopy(t *testing.T) {
	withMemoryNodes(t, 3, Options{Replicas: 1, TransferRate: slowTransfers}, func(o *operator) {
		must(o.t, o.c.Node("n3").Leave(o.t.Context(), node.ChangeOptions{}))
		o.pass(time.Second)
		o.terminate("n3")
		o.pass(afterDrainTimeout)
		o.expectTerminating("n3")
		o.expectAllKeysOn(2)
	})
}

func TestAllMemoryNodesStop(t *testing.T) {
	t.Parallel()
	for name, prepare := range map[string]func(*operator){
		"healthy":     func(*operator) {},
		"full stores": (*operator).shrinkStores,
		"some have been waiting": func(o *operator) {
			o.shrinkStores()
			o.terminate("n2", "n3", "n4")
			o.pass(afterDrainTimeout)
		},
		"a machine is off": func(o *operator) {
			o.c.Partition([]string{"n1", "n2", "n3"}, []string{"n4"})
			o.kill("n4", true)
		},
		"the others were killed": func(o *operator) {
			for _, name := range []string{"n2", "n3", "n4"} {
				o.kill(name, true)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			withMemoryNodes(t, 4, Options{}, func(o *operator) {
				prepare(o)
				o.terminate(o.c.Live()...)
				o.pass(afterDrainTimeout)
				o.expectTerminating()
			})
		})
	}
}
