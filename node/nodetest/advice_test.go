package nodetest

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/health"
)

// From a random state, following the advice of status leads to OK. If it advises nothing, the
// cluster gets there alone. Writes may be lost only if several stores are gone, and status has
// advised a forced command.
func TestStatusAdviceLeadsToOK(t *testing.T) {
	t.Parallel()
	for seed := range uint64(rounds(t, 12)) {
		t.Run(fmt.Sprint("seed", seed+1), func(t *testing.T) {
			t.Parallel()
			Bubble(t, func(t *testing.T) {
				replicas := []int{3, 3, 2, 3}[seed%4]
				o := newOperator(t, 3+int(seed%5), Options{Seed: seed + 1, Replicas: replicas, Partitions: 32, TransferRate: 2 << 10})
				o.write("before", 64)
				o.startRebalance()
				destroyed := o.injectFaults()
				o.repairAndVerify(destroyed)
			})
		})
	}
	runNetworkFaults(t)
	runOversizedChanges(t)
	runSlowFaults(t)
	// Each fault also strikes alone, on a minority and on a majority, and must not leave the status OK.
	for _, fault := range nodeFaults {
		for _, victims := range [][]string{{"n3"}, {"n2", "n3"}} {
			t.Run(fmt.Sprint(fault.name, victims), func(t *testing.T) {
				t.Parallel()
				Bubble(t, func(t *testing.T) {
					o := newOperator(t, 3, Options{Seed: 1, Partitions: 32})
					o.write("before", 64)
					destroyed := 0
					for _, name := range victims {
						fault.inject(o, name)
						if fault.destroys {
							destroyed++
						}
					}
					o.pass(5 * time.Second)
					if st := o.status("n1"); st.State == health.OK && !fault.heals {
						t.Errorf("status is OK: %+v", st.Problems)
					}
					o.repairAndVerify(destroyed)
				})
			})
		}
	}
}

// nodeFault is something that can happen to one node. To add one, add it to nodeFaults, and its remedy
// to remedies.
type nodeFault struct {
	name     string
	inject   func(o *operator, node string)
	destroys bool // the node's store is gone for good
	heals    bool // the cluster may recover from it without an operator
}

var nodeFaults = []nodeFault{
	{name: "down", inject: func(o *operator, node string) { o.kill(node, false) }},
	{name: "lost", inject: func(o *operator, node string) { o.kill(node, true) }, destroys: true},
	{name: "wiped", inject: (*operator).wipe, destroys: true, heals: true},
	{name: "full", inject: fillStore(kv.ErrFull)},
	{name: "brimful", inject: fillStore(ErrBrimful)},
	{name: "an hour ahead", inject: setClock(time.Hour)},
	{name: "seconds behind", inject: setClock(-3 * time.Second)},
}

func fillStore(err error) func(*operator, string) {
	return func(o *operator, node string) {
		o.c.FailStore(node, err)
		o.write(node, 16)
	}
}

func setClock(offset time.Duration) func(*operator, string) {
	return func(o *operator, node string) {
		o.c.Clock(node).Set(offset)
		o.write(node, 16)
	}
}

// repairAndVerify follows the advice, and checks the data. destroyed is how many stores are gone for good.
func (o *operator) repairAndVerify(destroyed int) {
	o.repair()
	if !o.forced || destroyed <= 1 {
		must(o.t, o.c.CheckSet())
	}
	if written := o.write("after", 32); written != 32 {
		o.t.Errorf("status is OK, but only %d of 32 writes succeed", written)
	}
}

// write writes keys through a random node, and returns how many were acknowledged.
func (o *operator) write(prefix string, count int) (written int) {
	value, live := strings.Repeat("v", 500), o.c.Live()
	ops := make([]kv.Op, count)
	for i := range ops {
		ops[i] = kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: fmt.Append(nil, prefix, i), Value: []byte(value)}}
	}
	for i, reply := range o.c.DoAll(o.t.Context(), live[o.dice.IntN(len(live))], ops) {
		if reply.Err == nil {
			o.c.Ledger().note(string(ops[i].Key), value, Present)
			written++
		}
	}
	return written
}

// startRebalance may start a join, a leave or a change of the replication factor.
func (o *operator) startRebalance() {
	switch last := fmt.Sprint("n", o.machines); o.dice.IntN(6) {
	case 0, 1:
		o.t.Log("a node joins")
		o.start(o.newName())
	case 2:
		o.t.Log(last, "leaves")
		must(o.t, o.c.Node(last).Leave(o.t.Context(), node.ChangeOptions{}))
	case 3:
		replicas := []int{2, 4, 5}[o.dice.IntN(3)]
		o.t.Log("the replication factor becomes", replicas)
		must(o.t, o.c.Node(last).SetReplicas(o.t.Context(), replicas, node.ChangeOptions{}))
	}
	o.pass(time.Duration(o.dice.IntN(1500)) * time.Millisecond)
}

// injectFaults makes up to four of the nodes fail, at once or in turn, and leaves them so for a
// while. One of the first two nodes is spared. It returns how many stores are gone for good.
func (o *operator) injectFaults() (destroyed int) {
	spared, faults := fmt.Sprint("n", 1+o.dice.IntN(2)), 1+o.dice.IntN(4)
	for _, at := range o.dice.Perm(o.machines) {
		name := fmt.Sprint("n", at+1)
		if name == spared || !o.running[name] || faults == 0 {
			continue
		}
		faults--
		fault := nodeFaults[o.dice.IntN(len(nodeFaults))]
		fault.inject(o, name)
		if fault.destroys {
			destroyed++
		}
		pause := []time.Duration{0, 0, 2 * time.Second, forgetAfter + 2*time.Second}[o.dice.IntN(4)]
		o.t.Logf("%s is %s; %v pass", name, fault.name, pause)
		o.pass(pause)
	}
	for _, name := range slices.Sorted(maps.Keys(o.stopped)) {
		if o.stopped[name] && o.dice.IntN(3) == 0 {
			o.t.Log(name, "returns")
			o.start(name)
		}
	}
	if o.dice.IntN(4) == 0 {
		o.t.Log("a spare node starts")
		o.start(o.newName())
		o.pass(time.Duration(o.dice.IntN(2)) * 2 * replaceAfter)
	}
	return destroyed
}

// One forced removal ends an outage, whether or not the members that are up have every write.
func TestForceRemovesAllMembersThatAreDown(t *testing.T) {
	t.Parallel()
	for _, replicas := range []int{3, 4} {
		t.Run(fmt.Sprint(replicas, " replicas"), func(t *testing.T) {
			t.Parallel()
			Bubble(t, func(t *testing.T) {
				o := newOperator(t, 6, Options{Replicas: replicas})
				o.kill("n5", true)
				o.kill("n6", true)
				o.pass(2 * time.Second)
				must(t, o.c.Node("n2").Forget(t.Context(), "n5", true, node.ChangeOptions{}))
				if !o.recovers(forgetAfter / 2) {
					t.Errorf("problems: %+v", o.status("n1").Problems)
				}
			})
		})
	}
}

// A survivor that could not save the new generation would be cut off from it, with its data.
func TestForceWaitsForAMemberWithoutSpace(t *testing.T) {
	t.Parallel()
	Bubble(t, func(t *testing.T) {
		o := newOperator(t, 5, Options{})
		o.c.FailStore("n3", ErrBrimful)
		o.kill("n4", true)
		o.kill("n5", true)
		o.pass(3 * time.Second)
		if err := o.c.Node("n1").Forget(t.Context(), "n4", true, node.ChangeOptions{}); !errors.Is(err, node.ErrBlocked) {
			t.Fatalf("forget returns %v, want ErrBlocked", err)
		}
		o.repair()
		if got := memberNames(o.c.Node("n1").Ring()); !slices.Equal(got, three) {
			t.Errorf("members = %v, want %v", got, three)
		}
	})
}

// While two of five members are down, either one ends the outage by returning with its store,
// whatever was tried meanwhile.
func TestReturningMemberEndsTheOutage(t *testing.T) {
	t.Parallel()
	for name, meanwhile := range map[string]func(*operator){
		"time passes": func(*operator) {},
		"spares wait": func(o *operator) { o.start("n6"); o.start("n7") },
		"replacement": func(o *operator) { must(o.t, o.run("n1", []string{"serve", "--replace", "n4"})) },
		"forget": func(o *operator) {
			if err := o.run("n1", []string{"forget", "n4"}); !errors.Is(err, node.ErrTooFew) {
				o.t.Errorf("forget returns %v, want ErrTooFew", err)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			Bubble(t, func(t *testing.T) {
				o := newOperator(t, 5, Options{})
				o.write("before", 64)
				o.kill("n4", false)
				o.pass(2 * time.Second)
				o.kill("n5", true)
				o.pass(2 * time.Second)
				meanwhile(o)
				o.pass(2 * forgetAfter)
				o.start("n4")
				o.mustServe()
			})
		})
	}
}

// A member was removed while it alone was down. Another one fails before the rebalance is complete.
func TestRemovedMemberEndsTheOutage(t *testing.T) {
	t.Parallel()
	Bubble(t, func(t *testing.T) {
		o := newOperator(t, 5, Options{TransferRate: 2 << 10})
		o.write("before", 64)
		o.kill("n4", false)
		moving(t, o.c.Cluster)
		o.kill("n5", true)
		o.pass(2 * forgetAfter)
		if advice := o.status("n1").Problems[0].Do; !strings.HasPrefix(advice, "Start n4 and n5.") {
			t.Errorf("advice = %q, want to start both", advice)
		}
		o.start("n4")
		o.mustServe()
		o.repair()
		must(t, o.c.CheckSet())
	})
}

// A member stays in the ring while the others have no space for its replicas, so it can just return.
func TestNoAutomaticRemovalWithoutSpace(t *testing.T) {
	t.Parallel()
	Bubble(t, func(t *testing.T) {
		o := newOperator(t, 4, Options{})
		o.c.FailStore("n2", kv.ErrFull)
		o.write("before", 64)
		o.kill("n4", false)
		o.pass(2 * forgetAfter)
		st := o.status("n1")
		if st.Change != nil || !strings.Contains(st.Problems[0].Do, "n2 more space, or start n4") || !strings.Contains(st.Problems[1].Do, "--replace n4") {
			t.Errorf("change = %+v, problems = %+v; want advice to start or replace n4", st.Change, st.Problems)
		}
		o.c.FailStore("n2", nil)
		o.c.Await("n4 to be removed", func() error {
			if o.c.Node("n1").Ring().Index("n4") >= 0 {
				return errors.New("it is a member")
			}
			return nil
		})
	})
}

// A node with a full store waits for a rebalance, and joins after it. The operator may then need to act again, but only
// for that store.
func TestRecoveryExcusesOnlyAFullStoreThatHasJoined(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		meanwhile func(*operator)
		excused   bool
	}{
		"no other fault": {func(*operator) {}, true},
		"two members are down": {func(o *operator) {
			o.c.Kill("n2")
			o.c.Kill("n3")
		}, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			Bubble(t, func(t *testing.T) {
				o := newOperator(t, 3, Options{Partitions: 16, TransferRate: 2 << 10})
				o.write("before", 64)
				o.start("n4")
				moving(t, o.c.Cluster)
				o.c.FailStore("n5", kv.ErrFull)
				o.start("n5")
				if waiting := o.fullNonMembers(); !slices.Equal(waiting, []string{"n5"}) {
					t.Fatalf("the full nodes that wait are %v, want n5", waiting)
				}
				// The operator does not handle these exits.
				delete(o.running, "n2")
				delete(o.running, "n3")
				time.AfterFunc(2*time.Minute, func() { test.meanwhile(o) })

				err := o.awaitRecovery()
				if len(o.unwell()) == 0 || len(o.fullNonMembers()) > 0 {
					t.Fatalf("n5 has not blocked a rebalance: %+v", o.status("n1"))
				}
				if excused := err == nil; excused != test.excused {
					t.Errorf("got %v, want excused=%t", err, test.excused)
				}
			})
		})
	}
}

// The status of another node can be a moment older than the start of the join.
func TestRecoveryExcusesAFullStoreThatHasJustBegunToJoin(t *testing.T) {
	t.Parallel()
	Bubble(t, func(t *testing.T) {
		o := newOperator(t, 3, Options{Partitions: 16})
		o.write("before", 64)
		o.c.FailStore("n4", kv.ErrFull)
		o.start("n4")
		for o.c.Node("n4").NextRing() == nil {
			o.c.Pass(100 * time.Microsecond)
		}
		must(t, o.awaitRecovery())
		if len(o.unwell()) == 0 {
			t.Error("n4 has not blocked its rebalance")
		}
	})
}

// mustServe fails the test unless all keys become available, and n1 says so.
func (o *operator) mustServe() {
	o.t.Helper()
	o.pass(8 * time.Second)
	if st := o.status("n1"); st.State == health.Down {
		o.t.Errorf("problems: %+v", st.Problems)
	}
	members := []string{"n1", "n2", "n3"}
	must(o.t, o.c.checkFates(Present, members))
	for i := range 64 {
		must(o.t, o.c.Put(members[i%3], fmt.Sprint("after", i), "v", ""))
	}
}
