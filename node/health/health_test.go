package health

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/progress"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
	"github.com/thunderdb/thunderdb/test/testkit/ringtest"
)

// sightOf returns what s1 sees where members with these storage identities are all well
// and keep three copies.
func sightOf(t *testing.T, storages ...uint64) *View {
	t.Helper()
	r := ringtest.New(t, 3, storages...)
	v := &View{
		Self: "s1", State: &topology.State{Ring: r, Read: r, Live: []*ring.Ring{r}}, Stats: map[string]Stats{},
		Now: time.Unix(10000, 0), Down: map[uint64]topology.Absence{},
	}
	var nodes []membership.Node
	for _, s := range storages {
		name := fmt.Sprintf("s%d", s)
		nodes = append(nodes, membership.Node{
			Name: name, Gossip: name + ":7946", Status: membership.Alive, NodeMeta: membership.NodeMeta{Storage: s},
		})
		v.Stats[name] = Stats{Stalls: &Stalls{}}
	}
	v.Pool = membership.NewView(nodes)
	return v
}

// kill has members be down, for 4 minutes.
func (v *View) kill(forgottenIn time.Duration, storages ...uint64) {
	nodes := slices.Clone(v.Pool.Nodes())
	for i := range nodes {
		if !slices.Contains(storages, nodes[i].Storage) {
			continue
		}
		nodes[i].Status = membership.Down
		a := topology.Absence{Since: v.Now.Add(-4 * time.Minute)}
		if forgottenIn > 0 {
			a.Forgotten = v.Now.Add(forgottenIn)
		}
		v.Down[nodes[i].Storage] = a
		delete(v.Stats, nodes[i].Name)
	}
	v.Pool = membership.NewView(nodes)
}

// keep has the members keep so many copies.
func (v *View) keep(t *testing.T, replicas int) {
	t.Helper()
	record := v.State.Ring.Record()
	record.Replicas = replicas
	r, err := ring.New(record)
	if err != nil {
		t.Fatal(err)
	}
	v.State = &topology.State{Ring: r, Read: r, Live: []*ring.Ring{r}}
}

// What a node sees decides whether anybody may go on sleeping, and what to type.
func TestProblems(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		members int
		see     func(*View)
		state   State
		want    []string // in the first problem
	}{
		"all is well": {members: 3, see: func(*View) {}, state: OK},
		"one of three is down": {
			members: 3, see: func(v *View) { v.kill(0, 3) }, state: Degraded,
			want: []string{"s3 has been down for 4 minutes; its keys have 2 of 3 replicas and cannot tolerate another failure", "Start it. If it is permanently lost", "`thunderdb serve --replace s3 --store memory ...`"},
		},
		"one of four is down": {
			members: 4, see: func(v *View) { v.kill(56*time.Minute, 3) }, state: Degraded,
			want: []string{"2 of 3 replicas", "Start it, or run `thunderdb forget s3`. It will be removed automatically in 56 minutes."},
		},
		"one is down, and another waits to take its place": {
			members: 3, see: func(v *View) {
				v.kill(0, 3)
				v.Queue = &topology.Queue{New: []string{"s4"}, Down: []string{"s3"}, Ends: v.Now.Add(34 * time.Second)}
			}, state: Degraded,
			want: []string{"s3 has been down", "Start it, or wait: s4 replaces it in 34 seconds."},
		},
		"one is down, and cannot be replaced": {
			members: 3, see: func(v *View) {
				v.kill(0, 3)
				v.Queue = &topology.Queue{New: []string{"s4"}, Down: []string{"s3"}, Why: topology.ErrTooFew}
			}, state: Degraded,
			want: []string{"`thunderdb forget s3`: s4 cannot join until then."},
		},
		"two of three are down": {
			members: 3, see: func(v *View) { v.kill(0, 2, 3) }, state: Down,
			want: []string{"all keys are unavailable: s2 has been down", "s1 sees 1 of 3 members", "Start s2 and s3.", "s1 is in a network partition", "`thunderdb forget s2 --force`"},
		},
		"it was started while the others are down": {
			members: 3, see: func(v *View) { v.kill(0, 2, 3); v.Stats["s1"] = Stats{Waits: "not confirmed"} }, state: Down,
			want: []string{"all keys are unavailable: s2 has been down", "s1 sees 1 of 3 members"},
		},
		"two of six are down": {
			members: 6, see: func(v *View) { v.kill(0, 2, 3) }, state: Down,
			want: []string{"% of the keys are unavailable", "s1 sees 4 of 6 members"},
		},
		"a disk hangs": {
			members: 3, see: func(v *View) { v.Stats["s2"] = Stats{Trouble: "no answer for 5s"} }, state: Degraded,
			want: []string{"s2 cannot use its store (no answer for 5s)", "Check the disk"},
		},
		"one is down, and a disk hangs": {
			members: 3, see: func(v *View) { v.kill(0, 3); v.Stats["s2"] = Stats{Trouble: "no answer"} }, state: Down,
			want: []string{"all keys are unavailable", "s2 cannot use its store", "Start s3."},
		},
		"two do not answer": {
			members: 3, see: func(v *View) { delete(v.Stats, "s2"); delete(v.Stats, "s3") }, state: Down,
			want: []string{"s2 does not answer", "--peer"},
		},
		"one does not serve yet": {
			members: 3, see: func(v *View) { v.Stats["s2"] = Stats{Waits: "shutting down"} }, state: Degraded,
			want: []string{"s2 is not serving (shutting down)"},
		},
		"a full store": {
			members: 3, see: func(v *View) { v.Stats["s2"] = Stats{Lacks: "store full"} }, state: Degraded,
			want: []string{"s2 is missing some of its data: store full", "more space", "`thunderdb serve --replace s2 --store memory ...`"},
		},
		"full stores": {
			members: 3, see: func(v *View) { v.Stats["s2"], v.Stats["s3"] = Stats{Lacks: "store full"}, Stats{Lacks: "store full"} },
			state: Degraded, want: []string{"Give the store of s2 more space, or delete unneeded keys.\x00"},
		},
		"another zone": {
			members: 3, see: func(v *View) {
				nodes := slices.Clone(v.Pool.Nodes())
				nodes[1].Zone = "b"
				v.Pool = membership.NewView(nodes)
			}, state: OK,
			want: []string{"s2 has a new --weight or --zone"},
		},
		"hints": {
			members: 3, see: func(v *View) { v.Stats["s2"] = Stats{Hints: 2} }, state: Degraded,
			want: []string{"delivering 2 missed writes"},
		},
		"hints were lost": {
			members: 3, see: func(v *View) { v.Stats["s2"] = Stats{Unchecked: true} }, state: Degraded,
			want: []string{"s2 is running anti-entropy"},
		},
		"repair shows the slowest progress": {
			members: 3, see: func(v *View) {
				v.Stats["s1"] = Stats{Unchecked: true, Repair: progress.Estimate{Share: 0.4, Left: time.Minute}}
				v.Stats["s2"] = Stats{Unchecked: true, Repair: progress.Estimate{Share: 0.6, Left: 3 * time.Minute}}
			}, state: Degraded,
			want: []string{"are running anti-entropy repair (40%, about 3 minutes left)"},
		},
		"given up by force": {
			members: 3, see: func(v *View) { v.State.Overtaken = "c.2" }, state: Down,
			want: []string{"s1 was force-removed", "empty store"},
		},
		"a single node": {
			members: 1, see: func(*View) {}, state: OK,
			want: []string{"s1 is a single node, with the only copy", "For 3 replicas, start 2 more nodes with --join s1:7946 --store memory."},
		},
		"a single node that was to have others": {
			members: 1, see: func(v *View) { v.Expects = true }, state: Degraded,
			want: []string{"only 1 member for a replication factor of 3", "Start 2 more nodes with --join s1:7946 --store memory."},
		},
		"a newcomer that the others cannot reach": {
			members: 3, see: func(v *View) {
				s9 := membership.Node{Name: "s9", Status: membership.Joining, NodeMeta: membership.NodeMeta{Storage: 9}}
				v.Pool = membership.NewView(append(slices.Clone(v.Pool.Nodes()), s9))
			}, state: OK,
			want: []string{"s9 is up but does not answer s1, so it cannot join", "its --peer address", "--tls-ca"},
		},
		"a single copy, as was asked for": {
			members: 3, see: func(v *View) { v.keep(t, 1) }, state: OK,
			want: []string{"the replication factor is 1: some keys are unavailable whenever a member is down, and a lost disk loses keys", "`thunderdb replicas 3`"},
		},
		"a single copy on two members": {
			members: 2, see: func(v *View) { v.keep(t, 1) }, state: OK,
			want: []string{"a lost disk loses keys", "`thunderdb replicas 2`"},
		},
		"two copies on five members": {
			members: 5, see: func(v *View) { v.keep(t, 2) }, state: OK,
			want: []string{"the replication factor is 2", "`thunderdb replicas 3`"},
		},
		"two members": {
			members: 2, see: func(*View) {}, state: Degraded,
			want: []string{"only 2 members for a replication factor of 3", "Start 1 more node"},
		},
	} {
		v := sightOf(t, []uint64{1, 2, 3, 4, 5, 6}[:c.members]...)
		c.see(v)
		problems := v.Problems()
		if got := Worst(problems); got != c.state {
			t.Errorf("%s: %s, want %s: %+v", name, got, c.state, problems)
		}
		for _, p := range problems {
			if p.State != OK && p.Transient == (p.Do != "") {
				t.Errorf("%s: %+v must either be transient or have advice", name, p)
			}
		}
		if settled := v.Settled(); settled && c.state != OK && c.members > 2 && v.State.Overtaken == "" {
			t.Errorf("%s: settled", name)
		}
		if len(c.want) == 0 {
			if len(problems) > 0 {
				t.Errorf("%s: %+v", name, problems)
			}
			continue
		}
		if len(problems) == 0 {
			t.Errorf("%s: nothing is said", name)
			continue
		}
		for _, want := range c.want {
			if said := problems[0].What + ". " + problems[0].Do + "\x00"; !strings.Contains(said, want) {
				t.Errorf("%s: %q, want %q in it", name, said, want)
			}
		}
	}
}

// While a member that came back with an empty store is being filled, its keys lack a
// copy; one that is new takes nothing from anybody. A dead one keeps it from being taken
// in, and that is said with the command.
func TestProblemsOfAChange(t *testing.T) {
	t.Parallel()
	older := ringtest.New(t, 3, 1, 2, 3)
	change := func(storages ...uint64) *View {
		v := sightOf(t, storages...)
		v.State.Read, v.State.Live = older, []*ring.Ring{older, v.State.Ring}
		v.Change = &Change{To: 4, BytesToMove: 1000, BytesMoved: 400}
		return v
	}
	filling := change(1, 2, 3, 4)
	if p := filling.Problems(); Worst(p) != OK || len(p) != 1 || p[0].What != "s4 is joining and receiving data (40%)" || filling.Settled() {
		t.Errorf("a newcomer: %+v", p)
	}
	blocked := change(1, 2, 3, 4)
	blocked.kill(0, 3)
	if p := blocked.Problems(); Worst(p) != Degraded || !strings.HasPrefix(p[0].Do, "Start it, or run `thunderdb forget s3`: s4 cannot") {
		t.Errorf("a newcomer while a member is down: %+v", p)
	}
	died := change(1, 2, 3, 4)
	died.kill(0, 4)
	if p := died.Problems(); !strings.Contains(p[0].Do, "`thunderdb forget s4`") || strings.Contains(p[0].Do, "s4 cannot") {
		t.Errorf("a newcomer that died: %+v", p)
	}
}

// A node that waits for what cannot come says so: somebody has to act.
func TestOutside(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		unfounded error
		silent    []string
		what, do  string
	}{
		"it joins":              {what: "s1 has been waiting for a cluster for 9 seconds and is about to join or bootstrap one"},
		"nobody answers":        {silent: []string{"s2", "s3"}, what: ": s2 and s3 do not answer it", do: "--tls-ca"},
		"it founds, but cannot": {&topology.Unfounded{Why: "few", Do: "Start more"}, []string{"s2"}, ": few", "Start more."},
	} {
		p := Outside("s1", 9*time.Second, c.unfounded, c.silent)
		if !strings.HasSuffix(p.What, c.what) || !strings.Contains(p.Do, c.do) || (c.do == "") != (p.Do == "") || p.Transient != (c.do == "") {
			t.Errorf("%s: %+v", name, p)
		}
	}
}
