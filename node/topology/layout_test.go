package topology

import (
	"context"
	"testing"

	"github.com/thunderdb/thunderdb/ring"
)

func TestSetLayoutChangesTheLayoutOnAllMembers(t *testing.T) {
	inWorld(t, func(w *world) {
		names := []string{"n1", "n2", "n3", "n4", "n5", "n6", "n7"}
		w.founded(names...)
		if got := w.state("n1").Ring.Record().Layout; got != ring.Grouped {
			t.Fatalf("a new cluster has the layout %v, want grouped", got)
		}
		for i, layout := range []ring.Layout{ring.Scattered, ring.Grouped} {
			k := w.places[names[i]].keeper
			w.writeAll(names[i])
			if plan, err := k.PlanLayout(layout); err != nil || plan.Made == 0 || plan.Made != plan.Dropped {
				t.Fatalf("PlanLayout(%v) makes %d replicas and drops %d, with error %v; want equal counts above 0",
					layout, plan.Made, plan.Dropped, err)
			}
			if err := w.in(func(ctx context.Context) error { return k.SetLayout(ctx, layout, ChangeOptions{}) }); err != nil {
				t.Fatalf("SetLayout(%v) = %v, want nil", layout, err)
			}
			if !w.write("n7", 3) {
				t.Errorf("to %v: a write is not acknowledged meanwhile", layout)
			}
			w.await(7, names...)
			for _, name := range names {
				if got := w.state(name).Ring.Record().Layout; got != layout {
					t.Errorf("%s has the layout %v, want %v", name, got, layout)
				}
			}
		}
		if err := w.places["n1"].keeper.SetLayout(w.t.Context(), "striped", ChangeOptions{}); err == nil {
			t.Error("an unknown layout is accepted")
		}
	})
}
