package topology

import (
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/membership"
)

// withoutQuestion makes one kind of question fail, and delays the others so that votes overlap.
func (w *world) withoutQuestion(unknown string) {
	w.breaks(func(_, _, question string) (time.Duration, bool) { return 10 * time.Millisecond, question == unknown })
}

func (w *world) expectExit(name string, want error) {
	w.t.Helper()
	if err := w.places[name].keeper.RequestExit(w.t.Context()); !errors.Is(err, want) {
		w.t.Fatalf("the exit of %s: %v, want %v", name, err, want)
	}
}

func TestOnlyOneOfSimultaneousExitsIsGranted(t *testing.T) {
	inWorld(t, func(w *world) {
		var stopping atomic.Bool
		w.change = func(c *Config) { c.Stopping = func() bool { return c.Name != "n1" && stopping.Load() } }
		w.founded("n1", "n2", "n3", "n4")
		stopping.Store(true)
		w.withoutQuestion(string(askRemoval))
		var granted atomic.Int32
		var callers sync.WaitGroup
		for _, name := range []string{"n2", "n3", "n4"} {
			callers.Go(func() {
				for range 10 {
					if w.places[name].keeper.RequestExit(w.t.Context()) == nil {
						granted.Add(1)
						return
					}
				}
			})
		}
		callers.Wait()
		if granted.Load() != 1 {
			t.Errorf("%d nodes may exit, want 1", granted.Load())
		}
	})
}

func TestNoRingDependsOnANodeThatMayExit(t *testing.T) {
	inWorld(t, func(w *world) {
		w.founded("n1", "n2", "n3")
		w.withoutQuestion(string(askRemoval))
		w.expectExit("n3", nil)
		k := w.places["n1"].keeper
		if err := k.SetReplicas(w.t.Context(), 1, ChangeOptions{}); !errors.Is(err, ErrBusy) {
			t.Errorf("one replica: %v, want ErrBusy", err)
		}
		if err := k.SetReplicas(w.t.Context(), 2, ChangeOptions{}); err != nil {
			t.Fatal(err)
		}
		w.pass(time.Minute)
		if s := k.State(); s.Read == s.Ring {
			t.Error("reads have moved to a ring that the vote did not cover")
		}
	})
}

func TestExitCountsOnPersistentStoresUnlessDamaged(t *testing.T) {
	inWorld(t, func(w *world) {
		var damaged atomic.Bool
		w.prepare = func(p *place) { p.keeper.CheckDamageWith(func(int) bool { return damaged.Load() }) }
		w.founded("n1", "n2", "n3")
		w.places["n2"].Update(func(meta *membership.NodeMeta) { meta.Lasts = true })
		w.kill("n2")
		damaged.Store(true)
		w.expectExit("n3", ErrTooFew)
		damaged.Store(false)
		w.expectExit("n3", nil)
		if s := w.state("n1"); !s.Settled() || s.Ring.Index("n3") < 0 {
			t.Errorf("n3 has not kept its place: %s", w.describe())
		}
	})
}

func TestExitDoesNotCountOnMembersThatDoNotVote(t *testing.T) {
	inWorld(t, func(w *world) {
		w.founded("n1", "n2", "n3")
		w.withoutQuestion(string(askExitVote))
		w.expectExit("n3", ErrTooFew)
		w.breaks(nil)
		w.expectExit("n3", nil)
	})
}

func TestNodeIsNotAdmittedAsItExits(t *testing.T) {
	t.Parallel()
	for after := time.Duration(0); after < 1500*time.Millisecond; after += 50 * time.Millisecond {
		t.Run(after.String(), func(t *testing.T) {
			inWorld(t, func(w *world) {
				w.transit = 60 * time.Millisecond
				w.founded("n1")
				k := w.start("n2", false)
				w.pass(after)
				err := k.RequestExit(w.t.Context())
				w.pass(5 * time.Second)
				if admitted := w.state("n1").Ring.Index("n2") >= 0; admitted != errors.Is(err, ErrTooFew) {
					w.t.Errorf("admitted: %t, but the request to exit has returned %v", admitted, err)
				}
			})
		})
	}
}

func TestExitsLeaveAMajorityOfFourReplicas(t *testing.T) {
	inWorld(t, func(w *world) {
		w.replicas = 4
		w.founded("n1", "n2", "n3", "n4", "n5")
		w.withoutQuestion(string(askRemoval))
		w.expectExit("n5", nil)
		w.expectExit("n4", ErrTooFew)
	})
}

// A custom store can keep its data without declaring that it is durable.
func TestEarlierShutdownsOfReturnedStoresDoNotPermitAnExit(t *testing.T) {
	inWorld(t, func(w *world) {
		var stopping atomic.Bool
		w.change = func(c *Config) { c.Stopping = stopping.Load }
		w.founded("n1", "n2", "n3")
		stopping.Store(true)
		if err := w.places["n1"].keeper.Needed(); err != nil {
			t.Fatal(err)
		}
		stopping.Store(false)
		for _, name := range []string{"n2", "n3"} {
			w.kill(name)
			w.restart(name)
		}
		w.pass(time.Minute)
		w.breaks(func(from, _, _ string) (time.Duration, bool) { return 0, from == "n1" })
		w.expectExit("n1", ErrTooFew)
	})
}
