package topology

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/ring"
)

var fourNames = []string{"n1", "n2", "n3", "n4"}

// cancel cancels the rebalance through a node.
func (w *world) cancel(through string) (effects []string, err error) {
	err = w.in(func(ctx context.Context) (err error) {
		effects, err = w.places[through].keeper.Cancel(ctx)
		return err
	})
	return effects, err
}

// takeCleaned returns the partitions that were cleaned up since the last call.
func (d *shelf) takeCleaned() []int {
	d.mu.Lock()
	defer d.mu.Unlock()
	cleaned := d.cleaned
	d.cleaned = nil
	return cleaned
}

// stallAtN2 starts four members, and a change to four replicas that only n2 does not sync.
func (w *world) stallAtN2() {
	w.founded(fourNames...)
	w.writeAll("n1")
	w.places["n2"].data.blocks(true)
	if err := w.in(func(ctx context.Context) error { return w.places["n1"].keeper.SetReplicas(ctx, 4, ChangeOptions{}) }); err != nil {
		w.t.Fatal(err)
	}
	w.pass(2 * time.Second)
	w.places["n2"].data.blocks(false) // The call in progress still hangs.
}

func TestCancelRestoresTheRingAndDeletesTheCopies(t *testing.T) {
	inWorld(t, func(w *world) {
		w.stallAtN2()
		w.writeAll("n3")
		for _, name := range fourNames {
			w.places[name].data.takeCleaned()
		}
		effects, err := w.cancel("n4")
		if want := []string{"The replication factor remains 3."}; err != nil || !slices.Equal(effects, want) {
			t.Fatalf("got %q, %v; want %q", effects, err, want)
		}
		w.await(4, fourNames...)
		w.pass(time.Second)
		for _, name := range fourNames {
			s := w.state(name)
			if cleaned := w.places[name].data.takeCleaned(); len(cleaned) != s.Ring.Partitions()-s.Ring.Held(s.Self) {
				t.Errorf("%s has cleaned up %v; a cache that cannot delete partitions relies on that", name, cleaned)
			}
			for p := range s.Ring.Partitions() {
				if hasData := w.places[name].data.get(p) != 0; hasData != s.Ring.Holds(p, s.Self) || s.Ring.Copies() != 3 {
					t.Errorf("%s has data of partition %d: %t, with %d replicas; want data only on replicas, and 3 replicas",
						name, p, hasData, s.Ring.Copies())
				}
			}
		}
		if _, err := w.cancel("n4"); !errors.Is(err, ErrNotCancellable) {
			t.Errorf("a second cancellation returns %v, want ErrNotCancellable", err)
		}
	})
}

// Another proposer could complete the vote at any time, so the author must never sync the version.
func TestVetoSurvivesARestart(t *testing.T) {
	inWorld(t, func(w *world) {
		w.stallAtN2()
		w.breaks(func(_, _, question string) (time.Duration, bool) { return 0, question == string(askAccept) })
		if _, err := w.cancel("n2"); err == nil {
			t.Fatal("the cancellation was decided without a majority")
		}
		w.kill("n2")
		w.restart("n2")
		w.pass(10 * time.Second)
		if s := w.state("n2"); s.Own().Sync == s.Version() {
			t.Fatal("n2 has synced the version that it has vetoed")
		}
		w.breaks(nil)
		w.await(4, fourNames...)
		if copies := w.state("n1").Ring.Copies(); copies != 3 {
			t.Errorf("the ring has %d replicas, want 3", copies)
		}
	})
}

func TestCancelNamesWhyItIsRefused(t *testing.T) {
	for want, prepare := range map[string]func(w *world){
		"only waiting for n2": func(w *world) {
			w.stallAtN2()
			w.kill("n2")
		},
		"removed member": func(w *world) {
			w.founded(fourNames...)
			w.places["n2"].data.blocks(true)
			w.kill("n4")
			if err := w.in(func(ctx context.Context) error {
				return w.places["n1"].keeper.Forget(ctx, "n4", false, ChangeOptions{})
			}); err != nil {
				w.t.Fatal(err)
			}
		},
		"recovered data": func(w *world) {
			w.founded(fourNames...)
			w.places["n2"].data.blocks(true)
			w.leftovers = MergeLeftovers
			w.start("n5", false)
		},
	} {
		t.Run(want, func(t *testing.T) {
			inWorld(t, func(w *world) {
				prepare(w)
				w.pass(3 * time.Second)
				version := w.state("n1").Version()
				if _, err := w.cancel("n1"); err == nil || !strings.Contains(err.Error(), want) {
					t.Errorf("Cancel = %v, want an error that contains %q", err, want)
				}
				w.pass(3 * time.Second)
				if w.state("n1").Version() != version {
					t.Error("the ring has changed")
				}
			})
		})
	}
}

func TestCounterOfAnUnknownVersionDoesNotMoveReads(t *testing.T) {
	t.Parallel()
	members := []ring.Member{{Name: "a", Storage: 1}, {Name: "b", Storage: 2}}
	for synced, want := range map[uint64]uint64{2: 2, 3: 1} {
		h := &hardState{
			Storage: 1, Read: 1,
			Records:  []ring.Record{{Version: 1, Members: members}, {Version: 2, Members: members}},
			Progress: map[uint64]Progress{1: {Ack: 2, Sync: 2}, 2: {Ack: synced, Sync: synced}},
		}
		h.advance()
		if h.Read != want {
			t.Errorf("after b has synced version %d, reads use %d, want %d", synced, h.Read, want)
		}
	}
}

// Other nodes may already read from a version that this node has reported as synced.
func TestAMemberCannotVetoAVersionThatItHasSynced(t *testing.T) {
	t.Parallel()
	cancellation := record(4, "c", "a")
	cancellation.Cancels = 2
	for synced, want := range map[uint64]error{1: nil, 2: ErrNotCancellable, 3: ErrNotCancellable} {
		h := knows(1, record(1, "c", "a"), record(2, "c", "a", "b"), record(3, "c", "a", "b", "d"))
		h.raise(Progress{Ack: 3, Sync: synced})
		if err := h.saveVeto(&cancellation); !errors.Is(err, want) {
			t.Errorf("after syncing version %d: saveVeto = %v, want %v", synced, err, want)
		}
	}
}
