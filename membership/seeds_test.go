package membership

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestSameClusterIgnoresGenerationsOnlyForJoiningNodes(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		a, b string
		same bool
	}{
		{"", "", true},
		{"red", "red", true},
		{"red", "", false},
		{"red", "blue", false},
		{"red", "red.2-ab", false},
		{Newcomer("red"), "", false},
		{Newcomer("red"), "blue", false},
		{Newcomer("red"), "redder", false},
		{Newcomer("red"), "red", true},
		{Newcomer("red"), "red.2-ab", true},
		{Newcomer("red.2-ab"), "red.3-ab-cd", true},
		{Newcomer("red"), Newcomer(Newcomer("red")), true},
		{Newcomer("red"), Newcomer("blue"), false},
	} {
		if SameCluster(c.a, c.b) != c.same || SameCluster(c.b, c.a) != c.same {
			t.Errorf("SameCluster(%q, %q) is wrong in at least one order, want %t", c.a, c.b, c.same)
		}
	}
}

// stays checks that the node, and every node that it sees, is in the given cluster.
func (n *testNode) stays(t *testing.T, cluster string) {
	t.Helper()
	self, _ := n.View().Find(n.cfg.Name)
	if self.Cluster != cluster || slices.ContainsFunc(n.View().Nodes(), func(o Node) bool { return o.Cluster != cluster }) {
		t.Errorf("%s is in cluster %q and sees %s; want all in cluster %q", n.cfg.Name, self.Cluster, n.View(), cluster)
	}
}

// Members keep dialing that address. The new node stays separate whatever its name, with silent seeds or with none.
func TestNodeAtADeadMembersAddressIsNotDrawnIntoTheCluster(t *testing.T) {
	t.Parallel()
	for name, edit := range map[string]func(*Config){
		"b": edits(founder, seeds("127.0.0.1:1")),
		"c": seeds("127.0.0.1:1"),
		"d": founder,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T, lab *lab) {
				a := lab.start(t, "a", edits(member, of("red")))
				b := lab.start(t, "b", edits(member, of("red"), seeds(a.Addr())))
				seeAll(t, a, b)
				addr := b.Addr()
				b.kill()
				next := lab.start(t, name, edits(at(addr), edit))
				a.sees(t, "b", Down)
				// It is dialed repeatedly, and answers that it has no cluster.
				until(t, "a to have called it", func() bool { return len(next.View().Foreign()) > 0 })
				next.stays(t, "")
				if err := next.Update(func(f *NodeMeta) { f.Cluster = "blue" }); err != nil {
					t.Fatal(err)
				}
				until(t, "a to know whom it met", func() bool { return slices.Equal(a.View().Foreign(), []string{"blue"}) })
				next.stays(t, "blue")
				a.sees(t, "b", Down)
			})
		})
	}
}

// This holds in any generation, and even if the seeds learn their cluster later.
func TestNodeAdoptsTheClusterOfItsSeeds(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, lab *lab) {
		addr := lab.freeAddr(t, "127.0.0.1")
		a := lab.start(t, "a", seeds(addr))
		b := lab.start(t, "b", edits(at(addr), seeds(a.Addr())))
		c := lab.start(t, "c", seeds(b.Addr()))
		seeAll(t, a, b, c)
		for n, boot := range map[*testNode]uint64{a: b.cfg.Facts.Boot, b: a.cfg.Facts.Boot, c: 0} { // b does not have c for a seed
			n.wait(t, "who is at its seed", func(v *View) bool { return len(v.Seeds()) == 1 && v.Seeds()[0].Boot == boot })
		}
		join := func(n *testNode, cluster string) {
			t.Helper()
			if err := n.Update(func(f *NodeMeta) { f.Cluster, f.Member = cluster, true }); err != nil {
				t.Fatal(err)
			}
		}
		follow := func(n *testNode) {
			t.Helper()
			n.wait(t, "the cluster", func(v *View) bool {
				self, _ := v.Find(n.cfg.Name)
				return self.Cluster == Newcomer("red")
			})
			until(t, "to have joined", n.Joined)
		}
		join(a, "red.2-ab")
		follow(b)
		follow(c) // Its seed is not a member, but sees one.
		seeAll(t, a, b, c)
	})
}

// Only an operator can know which cluster was meant.
func TestRunFailsIfTheSeedsBelongToTwoClusters(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, lab *lab) {
		red := lab.start(t, "red", edits(member, of("red")))
		blue := lab.start(t, "blue", edits(member, of("blue")))
		patient := func(c *Config) { c.Timing.Join = patience }
		err := lab.start(t, "c", edits(founder, patient, seeds(red.Addr(), blue.Addr()))).finish(t)
		if !errors.Is(err, ErrTwoClusters) || !strings.Contains(err.Error(), red.Addr()+" to red") || !strings.Contains(err.Error(), blue.Addr()+" to blue") {
			t.Errorf("Run = %v, want ErrTwoClusters that names both seeds and their clusters", err)
		}
		red.stays(t, "red")
		blue.stays(t, "blue")
	})
}

func TestSeedAddressesCountOnceAndInOneAddressFamily(t *testing.T) {
	t.Parallel()
	p, err := New(Config{Name: "a", Listen: "127.0.0.1:0", Facts: NodeMeta{Boot: 1}, Seeds: []string{"both", "many", "six", "none", "self", "again"}})
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	if seeds := p.View().Seeds(); len(seeds) != 6 || slices.ContainsFunc(seeds, func(s Seed) bool { return s.Boot != 0 }) {
		t.Errorf("Seeds before Run = %v, want 6 seeds without a boot ID", seeds)
	}
	p.answers.list([]string{"10.0.0.2:1", "10.0.0.3:1", "[::6]:1"}, time.Now())
	p.answers.note("10.0.0.2:1", stamp{boot: 2})
	p.answers.note("10.0.0.3:1", stamp{boot: 3}) // has other seeds
	for _, boot := range []uint64{1, 2, 6} {
		p.answers.noteOffer(boot)
	}
	p.answers.note("[::6]:1", stamp{boot: 6})
	got := p.counted([][]string{{"10.0.0.1:1", "[::1]:1"}, {"10.0.0.2:1", "10.0.0.3:1"}, {"[::6]:1"}, nil, {p.Addr()}, {"10.0.0.2:1"}})
	want := []Seed{{"10.0.0.1:1", 0}, {"10.0.0.2:1", 2}, {"10.0.0.3:1", 0}, {p.Addr(), 1}, {"[::6]:1", 6}, {"none", 0}}
	if !slices.Equal(got, want) {
		t.Errorf("counted %v, want %v", got, want)
	}
}
