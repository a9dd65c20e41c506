package topology

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// journal collects the logs of all keepers in a world.
type journal struct {
	mu   sync.Mutex // guards text
	text bytes.Buffer
}

func (j *journal) Write(p []byte) (int, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.text.Write(p)
}

func (j *journal) count(what string) int {
	j.mu.Lock()
	defer j.mu.Unlock()
	return strings.Count(j.text.String(), what)
}

func TestMemberDownForTooLongIsForgottenAndLogged(t *testing.T) {
	inWorld(t, func(w *world) {
		logs := new(journal)
		w.logs, w.change = logs, func(c *Config) { c.ForgetAfter = time.Hour }
		w.founded("n1", "n2", "n3", "n4")
		version, gone := w.state("n2").Version(), w.places["n1"].storage
		w.kill("n1")
		w.pass(59 * time.Minute)
		if s := w.state("n2"); s.Version() != version {
			t.Fatalf("ring version = %d before ForgetAfter has passed, want %d", s.Version(), version)
		}
		if left := time.Until(w.places["n2"].keeper.Absent()[gone].Forgotten); left <= 0 || left > 2*time.Minute {
			t.Errorf("Absent reports n1's removal in %s, want within the next 2 minutes", left)
		}
		w.pass(2 * time.Minute)
		w.await(3, "n2", "n3", "n4")
		w.pass(time.Second)
		if kept := w.places["n2"].kept; !slices.Equal(kept, []string{"n2", "n3", "n4"}) {
			t.Errorf("Pool.Keep got %q, want n2, n3 and n4", kept)
		}
		if said := logs.count("a member was removed; its replicas are being rebuilt on other nodes: member=n1"); said != 3 {
			t.Errorf("the removal was logged %d times, want once by each of 3 nodes", said)
		}
	})
}

func TestDownMemberIsKeptUntilANodeCanTakeOverItsReplicas(t *testing.T) {
	inWorld(t, func(w *world) {
		logs := new(journal)
		w.logs, w.change = logs, func(c *Config) { c.ForgetAfter = time.Hour }
		w.founded("n1", "n2", "n3")
		gone := w.places["n1"].storage
		w.kill("n1")
		w.pass(3 * time.Hour)
		w.await(3, "n2", "n3")
		if a := w.places["n2"].keeper.Absent()[gone]; !a.Forgotten.IsZero() || time.Since(a.Since) < 2*time.Hour {
			t.Errorf("n1's absence = %+v, want at least 2 hours and no time of removal", a)
		}
		if said := logs.count("is not removed"); said != 2 {
			t.Errorf("keeping n1 was logged %d times, want once by each of 2 nodes", said)
		}
		w.start("n4", false)
		w.await(3, "n2", "n3", "n4")
	})
}

// This holds even if the member is in two rings, because a rebalance waits for it.
func TestKeptMemberIsLoggedOnce(t *testing.T) {
	inWorld(t, func(w *world) {
		logs := new(journal)
		w.logs, w.change = logs, func(c *Config) { c.ForgetAfter = time.Minute }
		w.founded("n1", "n2", "n3")
		w.kill("n1")
		w.start("n4", false)
		w.awaitThat("a change waits for n1", func() bool { return len(w.state("n3").Live) == 2 })
		w.kill("n2")
		w.pass(2 * time.Minute)
		if said := logs.count("is not removed, because too few nodes are up to take over its replicas; start it or a replacement with the same kind of --store: member=n1"); said < 1 || said > 2 {
			t.Errorf("the two running nodes logged %d times that n1 is kept, want 1 or 2", said)
		}
	})
}

func TestLongIsolatedNodeForgetsNobodyWhenTheFirstPeersReturn(t *testing.T) {
	inWorld(t, func(w *world) {
		w.change = func(c *Config) { c.ForgetAfter = time.Hour }
		w.founded("n1", "n2", "n3", "n4", "n5")
		for _, name := range []string{"n2", "n3", "n4", "n5"} {
			w.kill(name)
		}
		w.pass(2 * time.Hour)
		w.restart("n2")
		w.restart("n3")
		w.pass(time.Minute)
		w.await(5, "n1", "n2", "n3")
		w.restart("n4")
		w.restart("n5")
		w.await(5, "n1", "n2", "n3", "n4", "n5")
	})
}

func TestForgetRemovesOnlyAMemberThatIsDown(t *testing.T) {
	inWorld(t, func(w *world) {
		w.founded("n1", "n2", "n3", "n4")
		forget := func(by, name string, force bool) error {
			return w.in(func(ctx context.Context) error { return w.places[by].keeper.Forget(ctx, name, force, ChangeOptions{}) })
		}
		for _, force := range []bool{false, true} {
			if err := forget("n2", "n3", force); !errors.Is(err, ErrMemberUp) || !strings.Contains(err.Error(), "thunderdb leave on it") {
				t.Errorf("Forget of a running member = %v, want ErrMemberUp with advice to use leave", err)
			}
			if err := forget("n2", "n9", force); !errors.Is(err, ErrNoMember) {
				t.Errorf("Forget of an unknown name = %v, want ErrNoMember", err)
			}
		}
		w.kill("n4")
		w.start("n5", false) // a change that n4 stalls
		w.pass(10 * time.Second)
		if err := forget("n2", "n4", false); err != nil {
			t.Fatal(err)
		}
		w.await(4, "n1", "n2", "n3", "n5")
		w.restart("n4")
		w.awaitThat("n4 knows that it is forgotten", func() bool { return w.endedRemoved("n4") })
	})
}

func TestNonMemberForwardsForgetToAMember(t *testing.T) {
	inWorld(t, func(w *world) {
		w.founded("n1", "n2", "n3")
		w.change = func(c *Config) { c.Cache = true } // so that n4 is never admitted
		k := w.start("n4", false)
		w.pass(5 * time.Second)
		err := w.in(func(ctx context.Context) error { return k.Forget(ctx, "n2", false, ChangeOptions{}) })
		if !errors.Is(err, ErrMemberUp) || !strings.Contains(err.Error(), "n2") {
			t.Errorf("Forget of a running member = %v, want ErrMemberUp that names n2", err)
		}
		w.kill("n2")
		if err := w.in(func(ctx context.Context) error { return k.Forget(ctx, "n2", false, ChangeOptions{}) }); err != nil {
			t.Error(err)
		}
		w.await(2, "n1", "n3")
	})
}

func TestForgetIsRefusedWhileTwoOfThreeReplicasAreDown(t *testing.T) {
	inWorld(t, func(w *world) {
		w.founded("n1", "n2", "n3", "n4", "n5")
		w.kill("n4")
		w.kill("n5")
		k := w.places["n1"].keeper
		forget := func(name string) error {
			return w.in(func(ctx context.Context) error { return k.Forget(ctx, name, false, ChangeOptions{}) })
		}
		for _, name := range []string{"n4", "n5"} { // some partition is held by both
			if err := forget(name); !errors.Is(err, ErrTooFew) || !strings.Contains(err.Error(), "without n4, n5") {
				t.Errorf("Forget(%s) = %v, want ErrTooFew that names n4 and n5", name, err)
			}
		}
		w.restart("n5")
		w.await(5, "n1", "n2", "n3", "n5")
		if err := forget("n4"); err != nil {
			t.Fatal(err)
		}
		w.await(4, "n1", "n2", "n3", "n5")
	})
}

// Nobody is removed automatically during an outage, and the timer starts over when it ends.
func TestForgetAfterPausesDuringAnOutage(t *testing.T) {
	inWorld(t, func(w *world) {
		w.change = func(c *Config) { c.ForgetAfter = time.Minute }
		w.founded("n1", "n2", "n3", "n4", "n5")
		version, n4 := w.state("n1").Version(), w.places["n4"].storage
		w.kill("n4")
		w.kill("n5")
		w.pass(3 * time.Minute)
		if a := w.places["n1"].keeper.Absent()[n4]; a.Since.IsZero() || !a.Forgotten.IsZero() {
			t.Errorf("absence = %+v, want no time of removal", a)
		}
		w.restart("n5")
		w.pass(50 * time.Second)
		if got := w.state("n1").Version(); got != version {
			t.Fatalf("ring version = %d, want %d", got, version)
		}
		w.await(4, "n1", "n2", "n3", "n5")
	})
}

// During an outage, a node that starts with an empty store does not displace its former store.
func TestEmptyStoreWaitsDuringAnOutage(t *testing.T) {
	inWorld(t, func(w *world) {
		w.founded("n1", "n2", "n3", "n4", "n5")
		former := w.places["n4"].storage
		w.kill("n4")
		w.kill("n5")
		w.start("n4", false)
		w.pass(time.Minute)
		if w.state("n1").Ring.IndexOf(former) < 0 {
			t.Fatal("the former store was removed")
		}
		w.restart("n5")
		w.await(5, "n1", "n2", "n3", "n4", "n5")
	})
}
