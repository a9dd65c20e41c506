package topology

import (
	"errors"
	"slices"
	"testing"
	"time"
)

// replacing runs a test in which newcomers wait a minute for members that are down.
func replacing(t *testing.T, test func(w *world)) {
	inWorld(t, func(w *world) {
		w.change = func(c *Config) { c.ReplaceAfter = time.Minute }
		test(w)
	})
}

// writeAll has a node write every partition.
func (w *world) writeAll(name string) {
	w.t.Helper()
	for p := range worldPartitions {
		if !w.write(name, p) {
			w.t.Fatalf("partition %d cannot be written", p)
		}
	}
}

// Who is new takes the place of a member that has been down for a minute, in one change
// of the ring. Until then it waits, and that is known.
func TestNewcomerReplacesTheDead(t *testing.T) {
	replacing(t, func(w *world) {
		w.founded("n1", "n2", "n3")
		version := w.state("n1").Version()
		w.kill("n3")
		w.writeAll("n1")
		w.start("n4", false)
		w.pass(50 * time.Second)
		if s := w.state("n1"); s.Version() != version {
			t.Fatalf("ring %d after less than a minute", s.Version())
		}
		q := w.places["n2"].keeper.Queue()
		if q == nil || !slices.Equal(q.New, []string{"n4"}) || !slices.Equal(q.Down, []string{"n3"}) || q.Why != nil || time.Until(q.Ends) > 15*time.Second {
			t.Errorf("who waits is %+v", q)
		}
		w.await(3, "n1", "n2", "n4")
		if s := w.state("n1"); s.Version() != version+1 {
			t.Errorf("it took %d changes", s.Version()-version)
		}
		if q := w.places["n1"].keeper.Queue(); q != nil {
			t.Errorf("somebody still waits: %+v", q)
		}
		w.restart("n3")
		w.awaitThat("its old identity ends", func() bool { return w.endedRemoved("n3") })
		w.replaceRemoved()
		w.await(4, "n1", "n2", "n3", "n4")
	})
}

// A member that is away only as long as a restart takes keeps its place, though somebody
// joins meanwhile.
func TestRestartKeepsThePlace(t *testing.T) {
	replacing(t, func(w *world) {
		w.founded("n1", "n2", "n3")
		w.start("n4", false)
		for _, name := range []string{"n1", "n2", "n3"} {
			w.kill(name)
			w.pass(20 * time.Second)
			w.restart(name)
			w.pass(time.Second)
		}
		w.await(4, "n1", "n2", "n3", "n4")
		if removed := w.state("n1").Ring.Record().Removed; len(removed) > 0 {
			t.Errorf("%+v were removed", removed)
		}
	})
}

// A change that takes somebody in goes on without a member that has died since, be it
// who was there before or who is new.
func TestChangeGoesOnWithoutTheDead(t *testing.T) {
	for _, victim := range []string{"n3", "n4"} {
		t.Run(victim, func(t *testing.T) {
			replacing(t, func(w *world) {
				w.founded("n1", "n2", "n3")
				w.writeAll("n1")
				w.places["n2"].data.blocks(true)
				w.start("n4", false)
				w.awaitThat("the change to be under way", func() bool { return w.state("n1").Ring.Index("n4") >= 0 })
				w.kill(victim)
				w.places["n2"].data.blocks(false)
				w.pass(50 * time.Second)
				if s := w.state("n1"); s.Settled() || s.Ring.Index(victim) < 0 {
					t.Fatalf("%s has lost its place within a minute", victim)
				}
				w.await(3, slices.DeleteFunc([]string{"n1", "n2", "n3", "n4"}, func(name string) bool { return name == victim })...)
			})
		})
	}
}

// One newcomer takes one place, and two that come while one member is down are both taken
// in.
func TestTwoNewcomersAndOneDead(t *testing.T) {
	replacing(t, func(w *world) {
		w.founded("n1", "n2", "n3")
		w.kill("n2")
		w.start("n4", false)
		w.start("n5", false)
		w.await(4, "n1", "n3", "n4", "n5")
	})
}

// Where two of three replicas are down somewhere, nobody loses its place: the third may
// not know of all that was written. When one is back, all goes on.
func TestNobodyIsReplacedWhereThatMayLoseWrites(t *testing.T) {
	replacing(t, func(w *world) {
		w.founded("n1", "n2", "n3", "n4", "n5")
		version := w.state("n1").Version()
		w.kill("n4")
		w.kill("n5")
		w.start("n6", false)
		w.start("n7", false)
		w.pass(10 * time.Minute)
		q := w.places["n1"].keeper.Queue()
		if q == nil || !errors.Is(q.Why, ErrTooFew) || !q.Ends.IsZero() || !slices.Equal(q.Down, []string{"n4", "n5"}) {
			t.Errorf("who waits is %+v", q)
		}
		if s := w.state("n1"); s.Version() != version {
			t.Fatalf("ring %d", s.Version())
		}
		w.restart("n5")
		w.await(6, "n1", "n2", "n3", "n5", "n6", "n7")
	})
}

// More than have come are not given up: a zone that is down stays where it is.
func TestOneNewcomerReplacesNoZone(t *testing.T) {
	replacing(t, func(w *world) {
		w.replicas = 5
		w.founded("n1", "n2", "n3", "n4", "n5")
		w.kill("n4")
		w.kill("n5")
		w.start("n6", false)
		w.pass(10 * time.Minute)
		if q := w.places["n1"].keeper.Queue(); q == nil || !errors.Is(q.Why, errFewReplacements) {
			t.Errorf("who waits is %+v", q)
		}
		w.start("n7", false)
		w.await(5, "n1", "n2", "n3", "n6", "n7")
	})
}

// Who has lost its place and comes back before the others have compared what there is
// keeps its entries until they have: it may be the last to know of a write.
func TestReplacedMemberKeepsItsEntriesForAsLongAsTheyMayBeNeeded(t *testing.T) {
	replacing(t, func(w *world) {
		w.founded("n1", "n2", "n3")
		w.writeAll("n1")
		w.kill("n3")
		w.breaks(func(from, _, question string) (time.Duration, bool) { return 0, from == "n2" && question == "compare" })
		w.start("n4", false)
		w.awaitThat("n3 to lose its place", func() bool { return w.state("n1").Ring.Index("n3") < 0 })
		w.restart("n3")
		w.pass(20 * time.Second)
		if w.ended("n3") != nil {
			t.Error("it gives up its entries while others compare theirs")
		}
		w.breaks(nil)
		w.awaitThat("its old identity ends", func() bool { return w.endedRemoved("n3") })
		w.await(3, "n1", "n2", "n4")
	})
}

// Who is told whose place to take does not wait for that member.
func TestHeirReplacesAtOnce(t *testing.T) {
	replacing(t, func(w *world) {
		w.founded("n1", "n2", "n3")
		version := w.state("n1").Version()
		w.kill("n3")
		change := w.change
		w.change = func(c *Config) { change(c); c.Replace = []string{"n3"} }
		w.start("n4", false)
		w.pass(10 * time.Second)
		if s := w.state("n1"); !w.settled(3, []string{"n1", "n2", "n4"}) || s.Version() != version+1 {
			t.Errorf("after 10 s: %s", w.describe())
		}
		w.kill("n4") // with the same flags, it takes no place when it is back
		w.restart("n4")
		w.pass(time.Minute)
		w.await(3, "n1", "n2", "n4")
	})
}

// The replacement is admitted before it has heard from a majority, and before gossip has detected
// the failure.
func TestReplaceAfterBeingAdmitted(t *testing.T) {
	replacing(t, func(w *world) {
		w.founded("n1", "n2", "n3")
		w.breaks(func(from, to, _ string) (time.Duration, bool) {
			return 0, from == "n3" || to == "n3" || from == "n4" || from == "n2" && to == "n4"
		})
		w.change = func(c *Config) { c.Replace = []string{"n3"} }
		w.start("n4", false)
		w.awaitThat("n4 to be admitted", func() bool { return w.state("n4") != nil && w.state("n4").Self >= 0 })
		w.kill("n3")
		w.breaks(nil)
		w.pass(20 * time.Second)
		if !w.settled(3, []string{"n1", "n2", "n4"}) {
			t.Errorf("n3 was not replaced: %s", w.describe())
		}
	})
}

// Who is up, or no member, loses no place, and the newcomer joins beside it.
func TestHeirOfTheLiving(t *testing.T) {
	for _, name := range []string{"n3", "n9"} {
		t.Run(name, func(t *testing.T) {
			replacing(t, func(w *world) {
				logs := new(journal)
				w.founded("n1", "n2", "n3")
				w.logs, w.change = logs, func(c *Config) { c.Replace = []string{name} }
				w.start("n4", false)
				w.await(4, "n1", "n2", "n3", "n4")
				w.pass(10 * time.Second)
				if logs.count("joining as an additional member") != 1 {
					t.Error("it does not say that it takes no place")
				}
			})
		})
	}
}

// Only in a large cluster can a node start to drain while a member is down.
func TestDrainingNodeReportsNoOutdatedAbsence(t *testing.T) {
	replacing(t, func(w *world) {
		names := w.foundedOf(50)
		draining := w.places[names[1]].keeper
		w.kill(names[2])
		w.awaitThat("the absence to be noticed", func() bool { return len(draining.Absent()) == 1 })
		go func() { _ = draining.Leave(w.t.Context()) }()
		w.awaitThat("the drain to start", func() bool { return draining.State().Self < 0 })
		w.restart(names[2])
		w.pass(2 * time.Second)
		if absent := draining.Absent(); len(absent) > 0 {
			t.Errorf("all members are up, but the absences are %+v", absent)
		}
	})
}
