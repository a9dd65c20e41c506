package topology

import (
	"errors"
	"slices"
	"testing"
	"time"
)

// replacing runs a test in which joining nodes wait a minute for members that are down.
func replacing(t *testing.T, test func(w *world)) {
	inWorld(t, func(w *world) {
		w.change = func(c *Config) { c.ReplaceAfter = time.Minute }
		test(w)
	})
}

// writeAll writes to every partition through the named node.
func (w *world) writeAll(name string) {
	w.t.Helper()
	for p := range worldPartitions {
		if !w.write(name, p) {
			w.t.Fatalf("partition %d cannot be written", p)
		}
	}
}

// The replacement takes one rebalance. Until then, Queue reports that the node is waiting.
func TestJoiningNodeReplacesADownMemberAfterTheDelay(t *testing.T) {
	replacing(t, func(w *world) {
		w.founded("n1", "n2", "n3")
		version := w.state("n1").Version()
		w.kill("n3")
		w.writeAll("n1")
		w.start("n4", false)
		w.pass(50 * time.Second)
		if s := w.state("n1"); s.Version() != version {
			t.Fatalf("ring version = %d before ReplaceAfter has passed, want %d", s.Version(), version)
		}
		q := w.places["n2"].keeper.Queue()
		if q == nil || !slices.Equal(q.New, []string{"n4"}) || !slices.Equal(q.Down, []string{"n3"}) || q.Why != nil || time.Until(q.Ends) > 15*time.Second {
			t.Errorf("Queue = %+v, want n4 waiting for n3 for at most 15 s, without an error", q)
		}
		w.await(3, "n1", "n2", "n4")
		if s := w.state("n1"); s.Version() != version+1 {
			t.Errorf("the replacement took %d ring changes, want 1", s.Version()-version)
		}
		if q := w.places["n1"].keeper.Queue(); q != nil {
			t.Errorf("Queue = %+v after the replacement, want nil", q)
		}
		w.restart("n3")
		w.awaitThat("its old identity ends", func() bool { return w.endedRemoved("n3") })
		w.replaceRemoved()
		w.await(4, "n1", "n2", "n3", "n4")
	})
}

func TestRestartingMemberIsNotReplacedByAJoiningNode(t *testing.T) {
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
			t.Errorf("%+v were removed, want none", removed)
		}
	})
}

// The victim is either an existing member or the joining node.
func TestJoinCompletesWithoutAMemberThatDiesDuringIt(t *testing.T) {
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

func TestTwoJoiningNodesAreAdmittedWhileOneMemberIsDown(t *testing.T) {
	replacing(t, func(w *world) {
		w.founded("n1", "n2", "n3")
		w.kill("n2")
		w.start("n4", false)
		w.start("n5", false)
		w.await(4, "n1", "n3", "n4", "n5")
	})
}

// If two of a partition's three replicas are down, the third may lack some writes. The replacement proceeds once one of
// the two is back.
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
			t.Errorf("Queue = %+v, want ErrTooFew, n4 and n5 down, and no end time", q)
		}
		if s := w.state("n1"); s.Version() != version {
			t.Fatalf("ring version = %d, want it to stay %d", s.Version(), version)
		}
		w.restart("n5")
		w.await(6, "n1", "n2", "n3", "n5", "n6", "n7")
	})
}

// A single new node must not cause the removal of a whole zone that is down.
func TestReplacementWaitsForOneJoiningNodePerDownMember(t *testing.T) {
	replacing(t, func(w *world) {
		w.replicas = 5
		w.founded("n1", "n2", "n3", "n4", "n5")
		w.kill("n4")
		w.kill("n5")
		w.start("n6", false)
		w.pass(10 * time.Minute)
		if q := w.places["n1"].keeper.Queue(); q == nil || !errors.Is(q.Why, errFewReplacements) {
			t.Errorf("Queue = %+v, want errFewReplacements", q)
		}
		w.start("n7", false)
		w.await(5, "n1", "n2", "n3", "n6", "n7")
	})
}

// It may hold the last copy of a write.
func TestReplacedMemberKeepsItsDataUntilTheOthersHaveSynced(t *testing.T) {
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
			t.Error("n3's Run has returned while the others are still syncing")
		}
		w.breaks(nil)
		w.awaitThat("its old identity ends", func() bool { return w.endedRemoved("n3") })
		w.await(3, "n1", "n2", "n4")
	})
}

func TestExplicitReplacementDoesNotWaitForTheDownMember(t *testing.T) {
	replacing(t, func(w *world) {
		w.founded("n1", "n2", "n3")
		version := w.state("n1").Version()
		w.kill("n3")
		change := w.change
		w.change = func(c *Config) { change(c); c.Replace = []string{"n3"} }
		w.start("n4", false)
		w.pass(10 * time.Second)
		if s := w.state("n1"); !w.settled(3, []string{"n1", "n2", "n4"}) || s.Version() != version+1 {
			t.Errorf("after 10 s, want n1, n2 and n4 settled after one ring change; got %s", w.describe())
		}
		w.kill("n4") // After a restart with the same flags, it replaces nobody.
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

func TestReplacingARunningOrUnknownMemberJoinsNormally(t *testing.T) {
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
					t.Error("n4 did not log exactly once that it joins as an additional member")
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
		go func() { _ = draining.Leave(w.t.Context(), ChangeOptions{}) }()
		w.awaitThat("the drain to start", func() bool { return draining.State().Self < 0 })
		w.restart(names[2])
		w.pass(2 * time.Second)
		if absent := draining.Absent(); len(absent) > 0 {
			t.Errorf("all members are up, but the absences are %+v", absent)
		}
	})
}
