package nodetest

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/health"
)

// forcedChanges do not fit into the stores of withSnugStores.
var forcedChanges = map[string]func(*operator){
	"leave": func(o *operator) {
		must(o.t, o.c.Node("n4").Leave(o.t.Context(), node.ChangeOptions{IgnoreSpace: true}))
	},
	"replicas": func(o *operator) {
		must(o.t, o.c.Node("n4").SetReplicas(o.t.Context(), 4, node.ChangeOptions{IgnoreSpace: true}))
	},
	"join": func(o *operator) { o.startAs("n5", machine{capacity: tinyStore, ignoreSpace: true}) },
	"forget": func(o *operator) {
		o.kill("n4", true)
		o.pass(2 * time.Second)
		must(o.t, o.c.Node("n1").Forget(o.t.Context(), "n4", false, node.ChangeOptions{IgnoreSpace: true}))
	},
}

// getStuck starts a change that does not fit, checks that it leaves space for clients, and returns the advice of status.
func (o *operator) getStuck(change string) string {
	forcedChanges[change](o)
	o.pass(8 * time.Second)
	st := o.status("n1")
	if st.State != health.Degraded || !strings.Contains(st.Problems[0].What, "the rebalance has stopped") {
		o.t.Fatalf("status is %s: %+v", st.State, st.Problems)
	}
	for _, name := range o.c.Live() {
		if free, total := o.c.Node(name).Room(); free < total/25 {
			o.t.Errorf("the transfer has left %d of %d bytes on %s", free, total, name)
		}
	}
	if o.write("stuck", 1) != 1 {
		o.t.Error("a write fails")
	}
	return st.Problems[0].Do
}

func TestWaysOutOfAStuckRebalance(t *testing.T) {
	t.Parallel()
	ways := map[string]func(*operator){
		"cancel": func(o *operator) {
			_, err := o.c.Node("n2").CancelRebalance(o.t.Context())
			must(o.t, err)
		},
		"n5 leaves": func(o *operator) { must(o.t, o.c.Node("n5").Leave(o.t.Context(), node.ChangeOptions{})) },
		"n6 joins":  func(o *operator) { o.startAs("n6", machine{}) },
		"n6 joins and n5 leaves": func(o *operator) {
			o.startAs("n6", machine{})
			o.pass(15 * time.Second)
			must(o.t, o.c.Node("n5").Leave(o.t.Context(), node.ChangeOptions{}))
		},
		"a new n4 joins": func(o *operator) {
			o.wipe("n4")
			o.running["n4"] = true
		},
	}
	for _, test := range []struct{ change, advice, way, members, reminder string }{
		{"leave", "`thunderdb cancel`", "cancel", "[n1 n2 n3 n4]", ""},
		{"replicas", "`thunderdb cancel`", "cancel", "[n1 n2 n3 n4]", ""},
		{"join", "`thunderdb cancel`", "cancel", "[n1 n2 n3 n4]", ""},
		{"join", "n5 more space", "n5 leaves", "[n1 n2 n3 n4]", ""},
		{"join", "add a node", "n6 joins and n5 leaves", "[n1 n2 n3 n4 n6]", ""},
		{"leave", "add a node", "n6 joins", "[n1 n2 n3 n4 n6]", "`thunderdb leave` on n4"},
		{"replicas", "add a node", "n6 joins", "[n1 n2 n3 n4 n6]", "`thunderdb replicas 4`"},
		{"forget", "add a node named n4", "a new n4 joins", "[n1 n2 n3 n4]", ""},
	} {
		t.Run(test.change+", then "+test.way, func(t *testing.T) {
			t.Parallel()
			withSnugStores(t, func(o *operator) {
				if advice := o.getStuck(test.change); !strings.Contains(advice, test.advice) {
					o.t.Errorf("the advice is %q", advice)
				}
				ways[test.way](o)
				o.pass(20 * time.Second)
				o.mustRecover()
				must(o.t, o.c.CheckSet())
				r := o.c.Node("n1").Ring()
				if fmt.Sprint(memberNames(r)) != test.members || fmt.Sprint(o.c.Live()) != test.members || r.Copies() != 3 {
					o.t.Errorf("%v are members with %d replicas, and %v run; want %s", memberNames(r), r.Copies(), o.c.Live(), test.members)
				}
				stored := 0
				for _, name := range o.c.Live() {
					stored += int(o.c.Node(name).Stats().Keys)
				}
				if stored != 3*129 {
					o.t.Errorf("the stores hold %d keys, want three replicas of 129", stored)
				}
				problems := o.status("n1").Problems
				reminds := slices.ContainsFunc(problems, func(p health.Problem) bool { return strings.Contains(p.Do, "repeat "+test.reminder) })
				if reminds != (test.reminder != "") {
					o.t.Errorf("problems = %+v, want the reminder %q", problems, test.reminder)
				}
			})
		})
	}
}

func TestNodeThatDoesNotFitSupersedesNothing(t *testing.T) {
	t.Parallel()
	withSnugStores(t, func(o *operator) {
		o.getStuck("leave")
		before := o.newestVersion()
		o.startAs("n5", machine{capacity: tinyStore})
		o.pass(20 * time.Second)
		if st := o.status("n1"); st.Ring != before || !strings.Contains(fmt.Sprint(st.Problems), "n5 cannot join for lack of space") {
			o.t.Errorf("ring %d follows %d, with %+v", st.Ring, before, st.Problems)
		}
	})
}

func TestReplacementThatOverfillsTheOthersCanTakeTheOldName(t *testing.T) {
	t.Parallel()
	withSnugStores(t, func(o *operator) {
		for _, name := range three {
			free, total := o.c.Node(name).Room()
			o.resize(name, total-free+1<<10)
		}
		o.kill("n4", true)
		o.pass(2 * time.Second)
		must(o.t, o.run("n1", []string{"serve", "--replace", "n4"}))
		o.pass(8 * time.Second)
		if advice := o.status("n1").Problems[0].Do; !strings.Contains(advice, "the name, weight and zone of n4") {
			o.t.Errorf("the advice is %q", advice)
		}
		o.kill("n5", true)
		o.wipe("n4")
		o.mustRecover()
		must(o.t, o.c.CheckSet())
	})
}
