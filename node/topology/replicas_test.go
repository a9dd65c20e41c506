package topology

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"
)

// At each step, world.pass checks that no read can miss a write.
func TestSetReplicasThroughAnyMemberLosesNoWrite(t *testing.T) {
	inWorld(t, func(w *world) {
		names := []string{"n1", "n2", "n3", "n4", "n5", "n6", "n7"}
		w.founded(names...)
		for i, replicas := range []int{1, 7, 2, 5, 4, 1, 3} {
			by := names[i]
			w.writeAll(by)
			plan, err := w.places[by].keeper.PlanReplicas(replicas)
			if err != nil {
				t.Fatal(err)
			}
			before := w.state(by).Ring.Copies()
			if plan.Made-plan.Dropped != (replicas-before)*worldPartitions || plan.Ring.Copies() != replicas {
				t.Errorf("PlanReplicas from %d to %d makes %d replicas and drops %d; want the new factor and a net change of %d",
					before, replicas, plan.Made, plan.Dropped, (replicas-before)*worldPartitions)
			}
			if err := w.in(func(ctx context.Context) error {
				return w.places[by].keeper.SetReplicas(ctx, replicas, ChangeOptions{})
			}); err != nil {
				t.Fatalf("SetReplicas(%d) = %v, want nil", replicas, err)
			}
			if !w.write(names[(i+1)%7], 3) {
				t.Errorf("a write was not acknowledged during the change to %d replicas", replicas)
			}
			w.await(7, names...)
			if got := w.state("n1").Ring.Copies(); got != replicas {
				t.Errorf("%d replicas, want %d", got, replicas)
			}
		}
	})
}

func TestSetReplicasIsRefusedOutOfRangeOrWhileAMemberIsDown(t *testing.T) {
	inWorld(t, func(w *world) {
		w.founded("n1", "n2", "n3")
		k := w.places["n1"].keeper
		version := k.State().Version()
		for _, replicas := range []int{-1, 0, MaxReplicas + 1} {
			if err := k.SetReplicas(t.Context(), replicas, ChangeOptions{}); err == nil || !strings.Contains(err.Error(), "want 1 to 7") {
				t.Errorf("SetReplicas(%d) = %v, want an error that gives the range 1 to 7", replicas, err)
			}
		}
		if err := k.SetReplicas(t.Context(), 3, ChangeOptions{}); err != nil {
			t.Errorf("SetReplicas with the current factor = %v, want nil", err)
		}
		w.kill("n3")
		_, err := k.PlanReplicas(2)
		for _, err := range []error{err, k.SetReplicas(t.Context(), 2, ChangeOptions{})} {
			if !errors.Is(err, ErrBlocked) || !strings.Contains(err.Error(), "n3") {
				t.Errorf("PlanReplicas or SetReplicas with n3 down = %v, want ErrBlocked that names n3", err)
			}
		}
		if v := k.State().Version(); v != version {
			t.Errorf("ring version = %d, want it to stay %d", v, version)
		}
	})
}

// With one replica, the dead member would hold the only copy of some partitions, so the cluster waits for it.
func TestForgetDuringSetReplicasIsRefusedOnlyForOneReplica(t *testing.T) {
	for replicas, want := range map[int]error{1: ErrTooFew, 2: nil, 5: nil} {
		t.Run(fmt.Sprint(replicas), func(t *testing.T) {
			inWorld(t, func(w *world) {
				w.founded("n1", "n2", "n3", "n4", "n5")
				w.writeAll("n1")
				k := w.places["n1"].keeper
				w.breaks(func(from, _, question string) (time.Duration, bool) { return 0, from == "n2" && question == "compare" })
				if err := w.in(func(ctx context.Context) error { return k.SetReplicas(ctx, replicas, ChangeOptions{}) }); err != nil {
					t.Fatal(err)
				}
				w.kill("n5")
				w.breaks(nil)
				w.pass(10 * time.Second)
				if err := w.in(func(ctx context.Context) error { return k.Forget(ctx, "n5", false, ChangeOptions{}) }); !errors.Is(err, want) {
					t.Fatalf("Forget = %v, want %v", err, want)
				}
				names := []string{"n1", "n2", "n3", "n4"}
				if want != nil {
					w.restart("n5")
					names = append(names, "n5")
				}
				w.await(len(names), names...)
				if got := k.State().Ring.Copies(); got != min(replicas, len(names)) {
					t.Errorf("Copies = %d, want %d", got, min(replicas, len(names)))
				}
			})
		})
	}
}
