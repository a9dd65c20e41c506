package topology

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/membership"
)

// in runs a blocking call for at most a minute while it checks the invariants, and returns the call's error.
func (w *world) in(do func(ctx context.Context) error) error {
	w.t.Helper()
	ctx, cancel := context.WithTimeout(w.t.Context(), time.Minute)
	defer cancel()
	done := make(chan error, 1)
	go func() { done <- do(ctx) }()
	for {
		w.pass(50 * time.Millisecond)
		select {
		case err := <-done:
			return err
		default:
		}
	}
}

func TestLeavingMemberIsDrainedAndRejoinsOnlyWithAnEmptyStore(t *testing.T) {
	for _, leaver := range []string{"n1", "n3"} { // the first in the order of names, and another
		t.Run(leaver, func(t *testing.T) {
			inWorld(t, func(w *world) {
				w.replicas = 1
				w.founded("n1", "n2", "n3")
				for p := range worldPartitions {
					if !w.write("n2", p) {
						t.Fatalf("partition %d cannot be written", p)
					}
				}
				k := w.places[leaver].keeper
				if err := w.in(func(ctx context.Context) error { return k.Leave(ctx, ChangeOptions{}) }); err != nil {
					t.Fatal(err)
				}
				select {
				case <-k.Left():
				default:
					t.Error("Leave has returned, but the Left channel is still open")
				}
				w.kill(leaver)
				others := slices.DeleteFunc([]string{"n1", "n2", "n3"}, func(name string) bool { return name == leaver })
				w.await(2, others...)
				w.restart(leaver)
				w.awaitThat("its old identity ends", func() bool { return w.endedRemoved(leaver) })
				w.kill(leaver)
				w.start(leaver, false)
				w.await(3, "n1", "n2", "n3")
			})
		})
	}
}

// ended returns the error of a node's Run, or nil while it is running.
func (w *world) ended(name string) error {
	select {
	case <-w.places[name].ended:
		return w.places[name].err
	default:
		return nil
	}
}

// endedRemoved reports whether Run of a node has returned ErrRemoved.
func (w *world) endedRemoved(name string) bool { return errors.Is(w.ended(name), ErrRemoved) }

func TestLastMemberDoesNotLeave(t *testing.T) {
	inWorld(t, func(w *world) {
		w.founded("n1")
		if err := w.in(func(ctx context.Context) error { return w.places["n1"].keeper.Leave(ctx, ChangeOptions{}) }); !errors.Is(err, ErrLastMember) {
			t.Errorf("Leave = %v, want ErrLastMember", err)
		}
		if w.places["n1"].facts.Leaving {
			t.Error("n1 still announces Leaving after the refusal")
		}
	})
}

// The other members must not wait for its former store.
func TestNodeKilledWhileLeavingRejoinsWithAnEmptyStore(t *testing.T) {
	inWorld(t, func(w *world) {
		w.founded("n1", "n2", "n3", "n4")
		w.places["n3"].data.blocks(true)
		leaving, ended := w.places["n2"].keeper, make(chan struct{})
		ctx, cancel := context.WithCancel(w.t.Context())
		go func() {
			defer close(ended)
			_ = leaving.Leave(ctx, ChangeOptions{})
		}()
		w.awaitThat("the leave to be under way", func() bool { return w.state("n1").Ring.Index("n2") < 0 })
		cancel()
		<-ended
		w.kill("n2")
		w.places["n3"].data.blocks(false)
		w.start("n2", false)
		w.await(4, "n1", "n2", "n3", "n4")
	})
}

func TestNodeIsNeededWhileAMemberIsDownUnlessAllAreLeaving(t *testing.T) {
	inWorld(t, func(w *world) {
		w.founded("n1", "n2", "n3", "n4")
		k := w.places["n1"].keeper
		if err := k.Needed(); err != nil {
			t.Errorf("Needed with all members up = %v, want nil", err)
		}
		w.kill("n3")
		if err := k.Needed(); !errors.Is(err, ErrTooFew) || !strings.Contains(err.Error(), "n3") {
			t.Errorf("Needed with n3 down = %v, want ErrTooFew that names n3", err)
		}
		for _, name := range []string{"n2", "n3", "n4"} {
			if err := w.places[name].Update(func(f *membership.NodeMeta) { f.Leaving = true }); err != nil {
				t.Fatal(err)
			}
		}
		if err := k.Needed(); err != nil {
			t.Errorf("Needed while all others leave too = %v, want nil", err)
		}
	})
}

func TestLastMemberIsNeededWhileANodeIsAboutToJoin(t *testing.T) {
	inWorld(t, func(w *world) {
		w.founded("n1")
		k := w.places["n1"].keeper
		if err := k.Needed(); err != nil {
			t.Errorf("Needed without other nodes = %v, want nil", err)
		}
		w.start("n2", false)
		w.awaitThat("n2 to be seen", func() bool {
			n, _ := w.places["n1"].View().Find("n2")
			return n.Storage != 0 && w.state("n1").Ring.Index("n2") < 0
		})
		if err := k.Needed(); !errors.Is(err, ErrTooFew) || !strings.Contains(err.Error(), "n2") {
			t.Errorf("Needed while n2 is about to join = %v, want ErrTooFew that names n2", err)
		}
	})
}

// The remaining members would have to wait for the one that is down.
func TestLeaveDoesNotBeginWhileAMemberIsDown(t *testing.T) {
	inWorld(t, func(w *world) {
		w.founded("n1", "n2", "n3")
		w.kill("n3")
		err := w.in(func(ctx context.Context) error { return w.places["n1"].keeper.Leave(ctx, ChangeOptions{}) })
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("Leave = %v, want DeadlineExceeded", err)
		}
		if s := w.state("n2"); s.Version() != 2 || w.places["n1"].facts.Leaving {
			t.Errorf("ring version = %d, Leaving = %v; want 2, false", s.Version(), w.places["n1"].facts.Leaving)
		}
	})
}

// A node that returns with an empty store is a new member, and nobody waits for its former store.
func TestEmptyNodeReplacesItself(t *testing.T) {
	inWorld(t, func(w *world) {
		w.founded("n1", "n2", "n3")
		old := w.places["n2"].storage
		for p := range worldPartitions {
			w.write("n2", p)
		}
		w.kill("n2")
		w.start("n2", false)
		w.awaitThat("it is a member again", func() bool {
			s := w.state("n1")
			return w.settled(3, []string{"n1", "n2", "n3"}) && s.Ring.IndexOf(old) < 0
		})
		if !w.state("n1").Forgotten(old) {
			t.Error("n2's former store is not marked as forgotten")
		}
	})
}

func TestMayLeaveReportsWhyAMemberCannotLeave(t *testing.T) {
	inWorld(t, func(w *world) {
		w.founded("n1")
		k := w.places["n1"].keeper
		if err := k.MayLeave(); !errors.Is(err, ErrLastMember) {
			t.Errorf("MayLeave of the only member = %v, want ErrLastMember", err)
		}
		w.start("n2", false)
		w.start("n3", false)
		w.await(3, "n1", "n2", "n3")
		if err := k.MayLeave(); err != nil {
			t.Errorf("MayLeave of one of three members = %v, want nil", err)
		}
		w.kill("n2")
		if err := k.MayLeave(); !errors.Is(err, ErrBlocked) || !strings.Contains(err.Error(), "thunderdb forget n2") {
			t.Errorf("MayLeave with n2 down = %v, want ErrBlocked with advice to forget n2", err)
		}
		w.kill("n3")
		if err := k.MayLeave(); !errors.Is(err, ErrTooFew) || !strings.Contains(err.Error(), "n2, n3") {
			t.Errorf("MayLeave with a majority down = %v, want ErrTooFew that names n2 and n3", err)
		}
		k.leaving.Store(true)
		if err := k.MayLeave(); err != nil {
			t.Errorf("MayLeave of a member that is already leaving = %v, want nil", err)
		}
	})
}
