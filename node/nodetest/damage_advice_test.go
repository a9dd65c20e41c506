package nodetest

import (
	"errors"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/vocab/remedy"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

// withOperator runs a test on a cluster that has some keys, and disks that can be damaged.
func withOperator(t *testing.T, size int, opts Options, test func(*operator)) {
	t.Helper()
	t.Parallel()
	Bubble(t, func(t *testing.T) {
		opts.Partitions = 8
		opts.damages = true
		o := newOperator(t, size, opts)
		o.write("before", 64)
		o.pass(time.Second)
		test(o)
	})
}

// repairKeepingAllKeys follows the advice of status. Every key must have had an intact copy.
func (o *operator) repairKeepingAllKeys() { o.repairAndVerify(0) }

func TestLostMachineIsReplacedIfARepairHasOtherSources(t *testing.T) {
	t.Parallel()
	for name, replicas := range map[string]int{"four replicas": 4, "five replicas": 5} {
		t.Run(name, func(t *testing.T) {
			withOperator(t, replicas, Options{Replicas: replicas}, func(o *operator) {
				o.kill("n3", true)
				o.c.damage("n2", []int{1}, nil)()
				o.repairKeepingAllKeys()
				if o.forced {
					o.t.Error("status has advised a command that can lose writes")
				}
			})
		})
	}
}

func TestAdviceForTooFewCopiesAllowsForALostMachine(t *testing.T) {
	withOperator(t, 5, Options{Replicas: 5}, func(o *operator) {
		o.kill("n5", true)
		for _, name := range three {
			o.c.damage(name, []int{1}, nil)()
		}
		o.repairKeepingAllKeys()
	})
}

func TestAdviceForDamageOnAFullStoreAsksForSpace(t *testing.T) {
	t.Parallel()
	for name, damaged := range map[string][]string{"repair": {"n1"}, "recovery": {"n1", "n2"}} {
		t.Run(name, func(t *testing.T) {
			withOperator(t, 3, Options{}, func(o *operator) {
				o.c.FailStore("n1", kv.ErrFull)
				for _, name := range damaged {
					o.c.damage(name, []int{1}, nil)()
				}
				o.pass(time.Minute)
				o.repairKeepingAllKeys()
			})
		})
	}
}

func TestRecoverDoesNotWaitForTheRepairOfAStoreThatCannotJoin(t *testing.T) {
	withOperator(t, 2, Options{Replicas: 2}, func(o *operator) {
		o.wipe("n2")
		o.pass(time.Second)
		o.c.damage("n2", []int{1}, nil)()
		o.repairKeepingAllKeys()
	})
}

func TestRecoverDoesNotWaitForAJoinThatHasNoMajority(t *testing.T) {
	withOperator(t, 3, Options{}, func(o *operator) {
		o.kill("n3", true)
		o.kill("n2", true)
		spare := o.newName()
		o.start(spare)
		o.pass(time.Second)
		o.c.damage(spare, []int{1}, nil)()
		o.kill(spare, false)
		o.start(spare) // Its store is quarantined now.
		o.repairKeepingAllKeys()
	})
}

func TestRecoverEndsOnADamagedSurvivorThatHasRestarted(t *testing.T) {
	t.Parallel()
	for _, fault := range nodeFaults {
		if !fault.destroys {
			continue
		}
		t.Run(fault.name, func(t *testing.T) {
			withOperator(t, 3, Options{}, func(o *operator) {
				fault.inject(o, "n2")
				fault.inject(o, "n3")
				o.c.damage("n1", []int{1}, func(*kv.Entry) bool { return true })()
				o.kill("n1", false)
				o.start("n1")
				o.repairKeepingAllKeys()
			})
		})
	}
}

// A member that restarts without a majority serves no copies, so the damaged member cannot refill from it.
func TestRecoverEndsIfTheSourceOfARepairHasRestarted(t *testing.T) {
	t.Parallel()
	for _, fault := range nodeFaults {
		if !fault.destroys {
			continue
		}
		t.Run(fault.name, func(t *testing.T) {
			withOperator(t, 4, Options{Replicas: 4}, func(o *operator) {
				fault.inject(o, "n3")
				fault.inject(o, "n4")
				o.c.damage("n1", []int{1}, nil)()
				o.kill("n2", false) // It has the last copy of the partition.
				o.start("n2")
				o.repairKeepingAllKeys()
			})
		})
	}
}

func TestQuarantinedNodeWithoutPeersAdvisesToStartItsSeeds(t *testing.T) {
	withOperator(t, 3, Options{}, func(o *operator) {
		o.kill("n1", false)
		o.kill("n2", false)
		o.wipe("n3")
		o.c.damage("n3", []int{1}, nil)()
		o.kill("n3", false)
		o.start("n3")
		o.repairKeepingAllKeys()
	})
}

// advisesMoreNodes waits for fresh reports, and returns whether the headline of n1 asks for another node.
func (o *operator) advisesMoreNodes() bool {
	o.pass(3 * time.Second)
	st := o.status("n1")
	if st.Change == nil {
		o.t.Fatal("the rebalance has ended too early")
	}
	return len(st.Problems) > 0 && st.Problems[0].Advice.Has(remedy.AddNodes)
}

func TestAdviceToAddNodesCountsQueuedLeavesAndJoins(t *testing.T) {
	withOperator(t, 4, Options{TransferRate: slowTransfers}, func(o *operator) {
		accepted := make(chan error)
		for _, name := range []string{"n3", "n4"} {
			go func() { accepted <- o.c.Node(name).Leave(o.t.Context(), node.ChangeOptions{}) }()
		}
		must(o.t, errors.Join(<-accepted, <-accepted))
		if !o.advisesMoreNodes() {
			o.t.Errorf("two members will be left, but the status is %+v", o.status("n1").Problems)
		}
		o.start(o.newName())
		if o.advisesMoreNodes() {
			o.t.Errorf("a node waits to join, but the status is %+v", o.status("n1").Problems)
		}
	})
}

func TestOpenWatchDropsTheKeysThatARecoveryHasLost(t *testing.T) {
	withOperator(t, 3, Options{Replicas: 1}, func(o *operator) {
		o.write("w/", 32)
		m := o.c.startMirror(0, "n1")
		defer m.stop()
		o.c.damage("n2", o.dice.Perm(o.c.opts.Partitions), nil)()
		o.repair()
		o.c.awaitEqual(m, "n1")
	})
}

func TestAdviceAsksForSpaceOnALeavingMemberThatRefusesHints(t *testing.T) {
	withOperator(t, 4, Options{TransferRate: slowTransfers / 3}, func(o *operator) {
		must(o.t, o.c.Node("n4").Leave(o.t.Context(), node.ChangeOptions{}))
		o.pass(time.Second)
		fillStore(kv.ErrFull)(o, "n4")
		o.pass(20 * time.Second)
		if problems := o.status("n1").Problems; !problems[0].Advice.Has(remedy.AddSpace, "n4") {
			o.t.Errorf("the status is %+v", problems)
		}
	})
}

// The recovery of a lost store also waits for the repair of another member, which needs space.
func TestAdviceForLostStoresAsksForTheSpaceOfARepair(t *testing.T) {
	withOperator(t, 4, Options{Replicas: 4}, func(o *operator) {
		fillStore(kv.ErrFull)(o, "n2")
		o.c.damage("n2", []int{1}, nil)()
		o.wipe("n3")
		o.wipe("n4")
		o.pass(time.Minute)
		o.repairKeepingAllKeys()
	})
}
