package topology

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// A write that was admitted under the old ring may still be applied only there. No node may sync for the new ring
// before that write has finished.
func TestChangeWaitsForRequestsUnderTheOldRing(t *testing.T) {
	inWorld(t, func(w *world) {
		k := w.start("n1", true)
		w.await(1, "n1")
		old := k.Acquire()
		joiner := w.start("n2", false)
		w.pass(20 * time.Second)
		s := joiner.State()
		if s == nil || s.Self < 0 || s.Own().Ack != 2 {
			t.Fatal("the joining node has not acknowledged ring 2 as a member")
		}
		if s.Read.Version() != 1 || s.Own().Sync > 1 || k.State().Own().Ack != 1 {
			t.Errorf("n2 reads ring %d with progress %+v, and n1 has %+v; want ring 1, n2's Sync at most 1, and n1's Ack 1",
				s.Read.Version(), s.Own(), k.State().Own())
		}
		if got := joiner.Waiting(w.places["n2"].View()); !slices.Equal(got, []string{"n1"}) {
			t.Errorf("Waiting = %v, want n1", got)
		}
		old.Release()
		w.await(2, "n1", "n2")
	})
}

// This must hold however slow the network is. Otherwise, writes under the new ring would wait for the new member.
func TestNewMemberLearnsTheRingBeforeTheProposerUsesIt(t *testing.T) {
	inWorld(t, func(w *world) {
		w.founded("n1", "n2")
		w.breaks(func(string, string, string) (time.Duration, bool) { return 100 * time.Millisecond, false })
		w.start("n3", false)
		before := w.state("n1").Version()
		for w.state("n1").Version() == before {
			w.pass(time.Millisecond)
		}
		if s := w.state("n3"); s == nil || s.Version() == before {
			t.Errorf("n1 knows the ring that admits n3, but n3 does not")
		}
		w.await(3, "n1", "n2", "n3")
	})
}

// Writes still succeed, Waiting names the member, and the change completes when it returns.
func TestMemberThatIsDownStallsAChange(t *testing.T) {
	inWorld(t, func(w *world) {
		w.founded("n1", "n2", "n3")
		w.kill("n2")
		w.start("n4", false)
		w.pass(time.Minute)
		s := w.state("n1")
		if s.Version() != 3 || s.Settled() || s.Read.Version() != 2 {
			t.Fatalf("ring version = %d, Settled = %v, read version = %d; want 3, false, 2", s.Version(), s.Settled(), s.Read.Version())
		}
		if got := w.places["n1"].keeper.Waiting(w.places["n1"].View()); !slices.Equal(got, []string{"n2"}) {
			t.Errorf("Waiting = %v, want n2", got)
		}
		if !w.write("n1", 3) {
			t.Error("a write was not acknowledged during the stalled change")
		}
		w.restart("n2")
		w.await(4, "n1", "n2", "n3", "n4")
	})
}

// Data is copied to its new replicas before reads move, and deleted from the old ones only after that.
func TestWritesSurviveChanges(t *testing.T) {
	inWorld(t, func(w *world) {
		w.founded("n1")
		names := []string{"n1"}
		for _, name := range []string{"n2", "n3", "n4", "n5"} {
			for p := range worldPartitions {
				if !w.write("n1", p) {
					t.Fatalf("partition %d cannot be written", p)
				}
			}
			w.start(name, false)
			names = append(names, name)
			w.await(len(names), names...)
		}
		w.awaitThat("n1 deletes what it does not hold", func() bool {
			return len(w.state("n1").hardState.Clean) == 0 && len(w.places["n1"].data.cleaned) > 0
		})
		s := w.state("n1")
		for _, p := range w.places["n1"].data.cleaned {
			if s.Ring.Holds(p, s.Self) {
				t.Errorf("n1 has deleted partition %d, of which it is a replica", p)
			}
		}
	})
}

func TestRefreshCatchesUpWithAPeersClock(t *testing.T) {
	inWorld(t, func(w *world) {
		w.founded("n1")
		ahead := uint64(time.Now().Add(300*time.Millisecond).UnixMilli()) << 16
		w.places["n1"].clock.Observe(ahead)
		k := w.start("n2", false)
		if err := k.Refresh(w.t.Context(), "n1"); err != nil {
			t.Fatal(err)
		}
		if got := w.places["n2"].clock.Last(); got < ahead {
			t.Errorf("after Refresh, n2's clock is %d, want at least %d", got, ahead)
		}
	})
}

// The caller waits for earlier requests if it has to. Fence must not, because a request may be waiting for another
// node, which in turn waits for this node's requests.
func TestFenceDoesNotWaitForRunningRequests(t *testing.T) {
	inWorld(t, func(w *world) {
		w.founded("n1")
		k := w.places["n1"].keeper
		defer k.Acquire().Release()
		if err := w.soon(func(ctx context.Context) error { return k.Fence(ctx, 1) }); err != nil {
			t.Errorf("Fence during a request = %v, want nil", err)
		}
		if k.State().Fence != 1 {
			t.Errorf("State.Fence = %d, want 1", k.State().Fence)
		}
		if err := k.Fence(w.t.Context(), 2); err == nil {
			t.Error("Fence of an unknown version succeeded, want an error")
		}
	})
}

// The smaller side of a network partition neither admits nor removes members.
func TestMinorityChangesNothing(t *testing.T) {
	inWorld(t, func(w *world) {
		w.founded("n1", "n2", "n3", "n4", "n5")
		smaller := []string{"n1", "n2", "n6"}
		w.breaks(func(from, to, _ string) (time.Duration, bool) {
			return 0, slices.Contains(smaller, from) != slices.Contains(smaller, to)
		})
		w.start("n6", false)
		w.kill("n5")
		w.pass(20 * time.Second)
		err := w.in(func(ctx context.Context) error {
			return w.places["n1"].keeper.Forget(ctx, "n5", false, ChangeOptions{})
		})
		if !errors.Is(err, ErrTooFew) {
			t.Errorf("Forget on the smaller side = %v, want ErrTooFew", err)
		}
		if s := w.state("n1"); s.Version() != 2 {
			t.Errorf("the smaller side has ring %d, want 2", s.Version())
		}
		w.breaks(nil)
		w.restart("n5")
		w.await(6, "n1", "n2", "n3", "n4", "n5", "n6")
	})
}

// The proposer dies after one other member has accepted its record.
func TestMembersCompleteTheVoteOfADeadProposer(t *testing.T) {
	inWorld(t, func(w *world) {
		w.founded("n1", "n2", "n3")
		n2 := w.places["n2"].keeper
		accepted := func() bool { return n2.hardState().Vote.Record != nil }
		w.breaks(func(from, to, question string) (time.Duration, bool) {
			if from == "n1" && (accepted() || question == string(askAccept) && to == "n3") {
				return time.Hour, true // so it tells nobody what was decided
			}
			return 0, false
		})
		w.start("n4", false)
		w.awaitThat("n2 accepts", accepted)
		record := n2.hardState().Vote.Record
		w.kill("n1")
		w.breaks(nil)
		w.start("n5", false)
		w.awaitThat("n2 and n3 complete the vote", func() bool { return sameRecord(w.state("n3").hardState.newest(), record) })
		w.restart("n1")
		w.await(5, "n1", "n2", "n3", "n4", "n5")
	})
}

// A node that needs no other source must still wait for the writes that it has admitted.
func TestCompareIsCalledEvenWithoutTasks(t *testing.T) {
	inWorld(t, func(w *world) {
		w.replicas = 1
		w.founded("n1", "n2")
		data := w.places["n1"].data
		if !slices.Equal(data.asked, []uint64{2}) || len(data.compared) > 0 {
			t.Errorf("Compare was called for rings %v and compared %v; want ring 2 and nothing", data.asked, data.compared)
		}
	})
}

func TestWaitEndsWithItsContext(t *testing.T) {
	inWorld(t, func(w *world) {
		k := w.start("n1", false)
		ctx, cancel := context.WithTimeout(w.t.Context(), time.Second)
		defer cancel()
		if _, err := k.Wait(ctx, func(*State) bool { return true }); !errors.Is(err, ErrNoRing) {
			t.Errorf("Wait = %v, want ErrNoRing", err)
		}
	})
}

// Messages are lost or delayed, and nodes crash or return empty. world.pass checks that no version has two records, and
// that no read can miss an acknowledged write.
func TestRandomFaultsLoseNoWriteAndTheClusterRecovers(t *testing.T) {
	const seeds = 10
	acked := make(chan int, seeds)
	t.Run("seeds", func(t *testing.T) {
		for seed := range uint64(seeds) {
			t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
				inWorld(t, func(w *world) { acked <- w.suffer(seed) })
			})
		}
	})
	close(acked)
	if len(acked) < seeds { // only some of the subtests were selected
		return
	}
	sum := 0
	for n := range acked {
		sum += n
	}
	if sum < 100 {
		t.Errorf("%d writes were acknowledged, want at least 100 for coverage", sum)
	}
}

// suffer puts a cluster through faults, and returns how many writes were
// acknowledged under them.
func (w *world) suffer(seed uint64) (acked int) {
	rnd := rand.New(rand.NewPCG(seed, 1))
	names := []string{"n1", "n2", "n3", "n4", "n5"}
	w.founded("n1", "n2", "n3")
	w.lose(rand.New(rand.NewPCG(seed, 2)))
	down := ""
	for range 40 {
		name := names[rnd.IntN(len(names))]
		switch {
		case w.places[name] == nil:
			w.start(name, false)
		case down == "" && w.state(name) != nil:
			w.kill(name)
			down = name
		case down != "":
			w.comeBack(rnd, down)
			down = ""
		}
		for range 4 {
			if by := names[rnd.IntN(len(names))]; w.up(by) && w.write(by, rnd.IntN(worldPartitions)) {
				acked++
			}
		}
		w.pass(time.Duration(rnd.IntN(3000)) * time.Millisecond)
		w.replaceRemoved()
	}
	w.lose(nil)
	for _, name := range names {
		if w.places[name] == nil {
			w.start(name, false)
		} else if !w.up(name) {
			w.restart(name)
		}
	}
	w.awaitThat("all are members", func() bool {
		w.replaceRemoved()
		return w.settled(len(names), names)
	})
	return acked
}

// comeBack restarts a node. It may use an empty store if all other nodes are settled, because they then hold its data.
func (w *world) comeBack(rnd *rand.Rand, name string) {
	var others []string
	for other := range w.places {
		if other != name {
			others = append(others, other)
		}
	}
	s := w.state(others[0])
	if rnd.IntN(2) == 0 && s != nil && len(s.Ring.Members()) >= 3 && w.settled(len(s.Ring.Members()), others) {
		w.start(name, false)
		return
	}
	w.restart(name)
}

// replaceRemoved restarts each removed node with an empty store, as its process would.
func (w *world) replaceRemoved() {
	for name, p := range w.places {
		select {
		case <-p.ended:
			if p.up && errors.Is(p.err, ErrRemoved) {
				w.kill(name)
				w.start(name, false)
			}
		default:
		}
	}
}
