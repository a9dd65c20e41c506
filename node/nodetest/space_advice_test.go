package nodetest

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/health"
	"github.com/thunderdb/thunderdb/node/topology"
)

// The tests write about 68 KiB, of which each of four members holds three quarters.
const (
	tinyStore  = 16 << 10
	snugStore  = 66 << 10
	amplyLater = 40 * time.Second // Replacements, removals and new settings are due by then.
)

// withSnugStores runs a test on four members, none of which could hold all data.
func withSnugStores(t *testing.T, test func(*operator)) {
	t.Helper()
	Bubble(t, func(t *testing.T) {
		o := newOperator(t, 4, Options{Seed: 1, Partitions: 64})
		o.write("before", 128)
		for _, name := range o.c.Live() {
			o.resize(name, snugStore)
		}
		test(o)
	})
}

// resize sets the capacity of a store; 0 is no limit.
func (o *operator) resize(name string, capacity int64) {
	m := o.c.machineOf(name)
	m.capacity = capacity
	o.c.machines.Store(name, m)
}

// startAs starts or restarts a node with other settings.
func (o *operator) startAs(name string, m machine) {
	if o.running[name] {
		o.kill(name, false)
	}
	o.c.machines.Store(name, m)
	o.start(name)
}

// newestVersion returns the newest ring version that n1 knows.
func (o *operator) newestVersion() uint64 { return o.status("n1").Ring }

// oversizedChanges are changes that the cluster would start itself, but that do not fit.
var oversizedChanges = []struct {
	name     string
	begin    func(*operator)
	headline string
}{
	{"join", func(o *operator) { o.startAs(o.newName(), machine{capacity: tinyStore}) }, "n5 cannot join for lack of space: n5 would receive"},
	{"weight", func(o *operator) { o.startAs("n2", machine{capacity: snugStore * 5 / 6, weight: 9}) }, "--zone of n2 does not fit"},
	{"zone", func(o *operator) {
		for _, name := range []string{"n1", "n3", "n4"} {
			o.startAs(name, machine{capacity: snugStore, zone: "b"})
		}
		o.startAs("n2", machine{capacity: snugStore, zone: "a"})
	}, "--zone of n1, n2, n3 and n4 does not fit"},
	{"automatic removal", func(o *operator) { o.kill("n4", true) }, "start a replacement"},
	{"smaller disk", func(o *operator) {
		o.resize("n4", tinyStore)
		o.wipe("n4")
	}, "n4 cannot join for lack of space"},
	{"replacement", func(o *operator) {
		o.kill("n4", true)
		o.resize("n5", tinyStore)
		must(o.t, o.run("n1", []string{"serve", "--replace", "n4"}))
	}, "n5 cannot join for lack of space"},
}

// runOversizedChanges checks that a change that does not fit leaves the ring alone, and that the advice resolves it.
func runOversizedChanges(t *testing.T) {
	for _, change := range oversizedChanges {
		t.Run(change.name+" does not fit", func(t *testing.T) {
			t.Parallel()
			withSnugStores(t, func(o *operator) {
				before := o.newestVersion()
				change.begin(o)
				o.pass(amplyLater)
				for _, name := range o.c.Live() {
					st := o.status(name)
					if st.Ring != before || st.State != health.Degraded || !strings.Contains(st.Problems[0].What+st.Problems[0].Do, change.headline) {
						o.t.Fatalf("%s has ring %d after %d, and reports %+v", name, st.Ring, before, st.Problems)
					}
				}
				o.repairAndVerify(0)
				if o.newestVersion() == before {
					o.t.Error("the change was never made")
				}
			})
		})
	}
}

func TestRequestedChangesMustFit(t *testing.T) {
	t.Parallel()
	for name, intent := range map[string]topology.Intent{"leave": {Leave: true}, "forget": {Forget: "n3"}, "replicas": {Replicas: 4}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			withSnugStores(t, func(o *operator) {
				n, ctx := o.c.Node("n4"), o.t.Context()
				var opts node.ChangeOptions
				request := func() error { return n.Leave(ctx, opts) }
				if intent.Forget != "" {
					o.kill(intent.Forget, true)
					request = func() error { return n.Forget(ctx, intent.Forget, false, opts) }
				} else if intent.Replicas != 0 {
					request = func() error { return n.SetReplicas(ctx, intent.Replicas, opts) }
				}
				o.pass(2 * time.Second)
				before := o.newestVersion()
				if f, err := n.Preview(ctx, intent); err != nil || f.Shortage() == nil {
					o.t.Errorf("preview = %+v, %v", f, err)
				}
				if err := request(); !errors.Is(err, kv.ErrFull) {
					o.t.Errorf("the request returns %v, want ErrFull", err)
				}
				o.pass(2 * time.Second)
				if o.newestVersion() != before {
					o.t.Fatal("the ring has changed")
				}
				opts.IgnoreSpace = true
				must(o.t, request())
				o.pass(2 * time.Second)
				if o.newestVersion() == before {
					o.t.Fatal("the forced change has not begun")
				}
				o.repairAndVerify(0)
			})
		})
	}
}

func TestOnlyNodesThatFitJoin(t *testing.T) {
	t.Parallel()
	withSnugStores(t, func(o *operator) {
		o.startAs("n5", machine{capacity: tinyStore})
		o.startAs("n6", machine{})
		o.pass(15 * time.Second)
		must(o.t, o.c.Node("n6").Ready())
		if err := o.c.Node("n5").Ready(); err == nil || !strings.Contains(err.Error(), "n5 would receive") {
			o.t.Errorf("the readiness of n5 is %v", err)
		}
		o.kill("n5", false)
		o.mustRecover()

		before := o.newestVersion()
		o.startAs("n5", machine{capacity: tinyStore, ignoreSpace: true})
		o.pass(8 * time.Second)
		if o.newestVersion() == before {
			o.t.Errorf("n5 is refused although it ignores space: %+v", o.status("n1").Problems)
		}
	})
}

// Each leave fits when it is requested, but the second no longer does when its turn comes.
func TestConcurrentLeavesAreCheckedInTurn(t *testing.T) {
	t.Parallel()
	withSnugStores(t, func(o *operator) {
		o.start("n5")
		o.pass(2 * time.Second)
		o.mustRecover()
		o.pass(10 * time.Second)
		o.c.saveTime.Store(int64(200 * time.Millisecond)) // Both requests arrive before the first vote ends.
		o.resize("n2", 0)
		o.resize("n3", 0)
		o.resize("n4", 0)
		must(o.t, o.c.Node("n5").Leave(o.t.Context(), node.ChangeOptions{}))
		must(o.t, o.c.Node("n4").Leave(o.t.Context(), node.ChangeOptions{}))
		o.pass(amplyLater)
		st := o.status("n1")
		leaving := slices.ContainsFunc(st.Members, func(m node.MemberState) bool { return m.Status == "leaving" })
		if len(st.Members) != 4 || !st.Settled || leaving {
			o.t.Errorf("status = %+v, want four members that stay", st)
		}
	})
}
