package topology

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node/internal/planner"
	"github.com/thunderdb/thunderdb/node/internal/ringrules"
	"github.com/thunderdb/thunderdb/ring"
)

// forcedOn kills n3, n4 and n5 and force-removes them, so that n1 and n2 continue alone.
func (w *world) forcedOn() {
	w.t.Helper()
	for _, name := range []string{"n3", "n4", "n5"} {
		w.kill(name)
	}
	if err := w.places["n1"].keeper.Forget(w.t.Context(), "n3", true, ChangeOptions{}); err != nil {
		w.t.Fatal(err)
	}
	w.await(2, "n1", "n2")
}

func TestForceRemovedNodeKeepsItsStoreWhenItMeetsAJoiningNode(t *testing.T) {
	inWorld(t, func(w *world) {
		w.founded("n1", "n2", "n3", "n4", "n5")
		w.forcedOn()
		w.kill("n2") // so that the joining node is not confirmed
		w.start("n6", false)
		w.awaitThat("n6 knows the ring", func() bool { return w.state("n6") != nil })
		w.restart("n3")
		w.pass(time.Minute)
		if err := w.ended("n3"); err != nil || !w.state("n3").holds() {
			t.Errorf("n3's Run = %v; want it to keep running and to keep its data", err)
		}
	})
}

// Such a node holds no data, so it can start over and join the survivors.
func TestNodeWaitingToJoinForceRemovedMembersIsForsaken(t *testing.T) {
	inWorld(t, func(w *world) {
		w.founded("n1", "n2", "n3", "n4", "n5")
		w.change = func(c *Config) { c.FoundingWait, c.Cache = 5*time.Second, true } // so that n6 is not admitted
		w.start("n6", false)
		w.awaitThat("n6 is confirmed", func() bool { s := w.state("n6"); return s != nil && s.Confirmed })
		w.reach("n6", false)
		w.forcedOn()
		w.restart("n3")
		w.restart("n4")
		w.restart("n5")
		w.reach("n6", true)
		w.pass(time.Minute)
		if err := w.ended("n6"); !errors.Is(err, ErrForsaken) {
			t.Errorf("n6's Run = %v, want ErrForsaken%s", err, w.describe())
		}
	})
}

// reach makes a running node reachable or unreachable.
func (w *world) reach(name string, reached bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.places[name].up = reached
}

func TestForcedRecordKeepsOnlySurvivorsInANewGeneration(t *testing.T) {
	t.Parallel()
	base, two := record(1, "c", "a", "b", "c", "d"), record(2, "c", "a", "b", "c", "d")
	remove(&two, 4, false)
	got, err := forced(made(t, base, two), func(m ring.Member) bool { return m.Name == "b" })
	if err != nil {
		t.Fatal(err)
	}
	if len(got.Members) != 1 || got.Members[0].Storage != 2 || got.Version != 3 || !follows("c", got.Cluster) {
		t.Errorf("forced = %+v, want version 3 of a successor of cluster c, with storage 2 as its only member", got)
	}
	for _, storage := range []uint64{1, 3, 4} {
		if !ringrules.Forgotten(&got)(storage) {
			t.Errorf("storage %d is not marked as forgotten", storage)
		}
	}
	if _, err := forced(made(t, base), func(ring.Member) bool { return false }); !errors.Is(err, ErrLastMember) {
		t.Errorf("forced without survivors = %v, want ErrLastMember", err)
	}
}

func TestGenerationFollowsOnlyItselfAndItsAncestors(t *testing.T) {
	t.Parallel()
	second := nextGeneration("abc")
	third := nextGeneration(second)
	other := nextGeneration("abc")
	late := third
	for range 20 {
		late = nextGeneration(late)
		if len(late) > membership.MaxCluster {
			t.Fatalf("nextGeneration = %s (%d bytes), want at most %d bytes", late, len(late), membership.MaxCluster)
		}
	}
	for _, tt := range []struct {
		a, b string
		want bool
	}{
		{"abc", "abc", true}, {"abc", "abd", false}, {"abc", second, true}, {"abc", third, true},
		{second, third, true}, {second, "abc", false}, {third, second, false},
		{second, other, false},
		{other, third, false}, {second, nextGeneration(other), false}, {third, nextGeneration(third), true},
		{"abc", late, true}, {third, late, true}, {late, nextGeneration(late), true}, {"abc.2-aa", "abc.3-bb", true},
		{"abc.1", "abc.2", true}, {"abd", second, false}, {"abc", "abc.x", false},
	} {
		if got := follows(tt.a, tt.b); got != tt.want {
			t.Errorf("follows(%s, %s) = %v, want %v", tt.a, tt.b, got, tt.want)
		}
	}
}

// The survivors become a separate cluster, which the removed members cannot rejoin with their old stores.
func TestForgetWithoutAMajorityNeedsForceAndStartsAGeneration(t *testing.T) {
	inWorld(t, func(w *world) {
		w.founded("n1", "n2", "n3", "n4", "n5")
		for p := range worldPartitions {
			w.write("n1", p)
		}
		before := w.state("n1").Cluster()
		for _, name := range []string{"n3", "n4", "n5"} {
			w.kill(name)
		}
		clear(w.acked) // Some acknowledged writes are lost.
		k := w.places["n1"].keeper
		err := w.in(func(ctx context.Context) error { return k.Forget(ctx, "n3", false, ChangeOptions{}) })
		if !errors.Is(err, ErrTooFew) {
			t.Fatalf("Forget without force = %v, want ErrTooFew", err)
		}
		if err := w.in(func(ctx context.Context) error { return k.Forget(ctx, "n3", true, ChangeOptions{}) }); err != nil {
			t.Fatal(err)
		}
		w.await(2, "n1", "n2")
		if now := w.state("n1").Cluster(); !strings.HasPrefix(now, before+".2-") || w.state("n2").Cluster() != now {
			t.Errorf("n1's cluster is %s, want generation 2 of %s on both n1 and n2", now, before)
		}
		for p := range worldPartitions {
			if !w.write("n2", p) {
				t.Errorf("partition %d cannot be written", p)
			}
		}
		w.start("n4", false) // empty
		w.await(3, "n1", "n2", "n4")
		w.restart("n3")
		w.pass(20 * time.Second)
		if s := w.state("n3"); s.Cluster() != before || s.Confirmed || s.Overtaken != w.state("n1").Cluster() {
			t.Errorf("n3 is in cluster %s, overtaken by %q; want it unconfirmed in the old cluster, overtaken by n1's",
				s.Cluster(), s.Overtaken)
		}
	})
}

// The replication factor has gone from three to one, and only a is not known to be done. Then a is force-removed. The
// data that only a held under ring 2 is still on b and d under ring 1.
func TestForceDropsNoVersion(t *testing.T) {
	t.Parallel()
	one, two, three := record(1, "c", "b", "d", "a"), record(2, "c", "b", "d", "a"), record(3, "c.2-ab", "b", "d")
	two.Replicas, three.Replicas = 1, 1
	three.Removed = []ring.Removed{{Storage: 3, Forgotten: true}}
	h := knows(1, one, two, three)
	h.Read, h.Progress = 2, map[uint64]Progress{1: {2, 2, 2}, 2: {2, 2, 2}, 3: {2, 2, 1}}
	h.advance()
	if h.lo() != 1 {
		t.Error("ring 1 was dropped before the members synced from its replicas")
	}
	h.Progress[1], h.Progress[2] = Progress{3, 3, 3}, Progress{3, 3, 3}
	h.advance()
	if h.lo() != 3 {
		t.Errorf("the oldest live ring is %d after all are done with ring 3, want 3", h.lo())
	}
}

// A member that has just joined is told of a forced generation, whatever gossip still says of it.
func TestForceReachesANewMember(t *testing.T) {
	inWorld(t, func(w *world) {
		w.founded("n1", "n2")
		p := w.places["n1"]
		n2, _ := p.View().Find("n2")
		n2.Cluster = membership.Newcomer(n2.Cluster)
		if told := p.keeper.reachable(membership.NewView([]membership.Node{n2})); len(told) != 1 {
			w.t.Errorf("reachable = %v, want only n2", told)
		}
	})
}

// A script may repeat the command, for a name that is a member again, before gossip has met the new generation.
func TestRepeatedForceKeepsTheNodesThatHaveReturned(t *testing.T) {
	inWorld(t, func(w *world) {
		w.founded("n1", "n2", "n3", "n4", "n5")
		for _, name := range []string{"n4", "n5"} {
			w.kill(name)
			w.start(name, false)
		}
		w.pass(5 * time.Second)
		k := w.places["n1"].keeper
		if err := w.places["n2"].keeper.Forget(w.t.Context(), "n4", true, ChangeOptions{}); err != nil {
			t.Error(err)
		}
		w.mu.Lock()
		w.gossip = func(p *place) *membership.View {
			self, _ := p.instantView().Find(p.name)
			return membership.NewView([]membership.Node{self})
		}
		w.mu.Unlock()
		if err := k.Forget(w.t.Context(), "n5", true, ChangeOptions{}); !errors.Is(err, ErrMemberUp) {
			t.Errorf("%v, want ErrMemberUp", err)
		}
		if s := k.State(); generationOf(s.Cluster()).number != 2 || len(s.Ring.Members()) != 5 {
			t.Errorf("want five members in generation 2:%s", w.describe())
		}
	})
}

// forced returns the first record of the next generation.
func forced(live []*ring.Ring, keep func(ring.Member) bool) (ring.Record, error) {
	return planner.Forced(live, nextGeneration(live[len(live)-1].Cluster()), keep)
}

// A waiting node is bound to its generation once a majority has answered it, but gossip reports that later.
func TestForceReachesAWaitingNodeDespiteStaleGossip(t *testing.T) {
	t.Parallel()
	for name, policy := range map[string]Leftovers{"admitted": MergeLeftovers, "quarantined": HoldLeftovers} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(w *world) {
				w.founded("n1", "n2", "n3", "n4", "n5")
				w.kill("n4")
				w.kill("n5")
				w.leftovers = policy
				w.start("n5", false)
				w.pass(5 * time.Second)
				if !w.state("n5").Bound() {
					w.t.Fatal("n5 is not bound to the first generation")
				}
				w.showAsNewcomer("n5")
				if err := w.places["n1"].keeper.Forget(w.t.Context(), "n4", true, ChangeOptions{}); err != nil {
					w.t.Fatal(err)
				}
				w.pass(5 * time.Second)
				s := w.state("n5")
				if generationOf(s.Cluster()).number != 2 || !s.Confirmed {
					w.t.Fatalf("n5 is in cluster %s, overtaken by %q; want it confirmed in generation 2", s.Cluster(), s.Overtaken)
				}
				if want := policy == MergeLeftovers; s.holds() != want {
					w.t.Errorf("n5 is a member: %v, want %v", s.holds(), want)
				}
			})
		})
	}
}

// showAsNewcomer makes the other nodes' gossip report that a node has no generation yet.
func (w *world) showAsNewcomer(name string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.gossip = func(p *place) *membership.View {
		view := p.instantView()
		nodes := slices.Clone(view.Nodes())
		for i, n := range nodes {
			if n.Name == name && p.name != name {
				nodes[i].Cluster = membership.Newcomer(n.Cluster)
			}
		}
		return membership.NewView(nodes, view.Foreign()...)
	}
}
