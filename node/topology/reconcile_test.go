package topology

import (
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/membership"
)

// The ring soon adopts the new weight and zone, and partitions move accordingly. A rolling restart causes only one
// rebalance.
func TestRestartedMemberBringsItsWeightAndZone(t *testing.T) {
	inWorld(t, func(w *world) {
		w.founded("n1", "n2", "n3", "n4", "n5")
		w.writeAll("n1")
		version := w.state("n1").Version()
		held := w.state("n1").Ring.Held(w.state("n1").Ring.Index("n2"))
		restart := func(name, zone string, weight int) {
			w.kill(name)
			w.pass(5 * time.Second)
			w.restart(name)
			if err := w.places[name].Update(func(f *membership.NodeMeta) { f.Zone, f.Weight = zone, weight }); err != nil {
				t.Fatal(err)
			}
			w.pass(10 * time.Second)
		}
		restart("n1", "a", 1)
		restart("n2", "b", 9)
		restart("n3", "c", 1)
		if v := w.state("n1").Version(); v != version {
			t.Errorf("ring version = %d during the restarts, want %d", v, version)
		}
		w.pass(time.Minute)
		w.await(5, "n1", "n2", "n3", "n4", "n5")
		s := w.state("n4")
		at := s.Ring.Index("n2")
		if m := s.Ring.Members()[at]; m.Weight != 9 || m.Zone != "b" || s.Ring.Held(at) <= held || s.Version() != version+1 {
			t.Errorf("in ring %d, %+v holds %d partitions; want more than %d, weight 9, zone b and ring %d",
				s.Version(), m, s.Ring.Held(at), held, version+1)
		}
		w.pass(10 * time.Minute)
		if v := w.state("n1").Version(); v != version+1 {
			t.Errorf("ring version = %d ten minutes later, want it to stay %d", v, version+1)
		}
	})
}

// The member is up for a few seconds at a time, each time with a different weight.
func TestFlappingMemberChangesNothing(t *testing.T) {
	inWorld(t, func(w *world) {
		w.founded("n1", "n2", "n3")
		version := w.state("n1").Version()
		for turn := range 20 {
			w.kill("n2")
			w.pass(3 * time.Second)
			w.restart("n2")
			if err := w.places["n2"].Update(func(f *membership.NodeMeta) { f.Weight = 1 + turn%2 }); err != nil {
				t.Fatal(err)
			}
			w.pass(20 * time.Second)
		}
		if v := w.state("n1").Version(); v != version {
			t.Errorf("ring version = %d, want it to stay %d", v, version)
		}
	})
}

func TestNodesThatStartTogetherJoinInOneRebalance(t *testing.T) {
	inWorld(t, func(w *world) {
		w.founded("n1", "n2", "n3", "n4")
		for name := range w.places {
			if s := w.state(name); s.Version() != 2 {
				t.Errorf("%s is at ring %d, want 2: one change for all", name, s.Version())
			}
		}
	})
}

// Either all stores of a cluster evict entries, or none does.
func TestStoreOfAnotherKindDoesNotJoin(t *testing.T) {
	inWorld(t, func(w *world) {
		w.founded("n1", "n2")
		w.change = func(c *Config) { c.Cache = true }
		k := w.start("n3", false)
		w.pass(30 * time.Second)
		if s := k.State(); s == nil || s.Self >= 0 {
			t.Errorf("n3's state = %+v, want a ring without n3", s)
		}
	})
}
