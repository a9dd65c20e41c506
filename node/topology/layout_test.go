package topology

import (
	"context"
	"errors"
	"testing"

	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/membership"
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
			if err := w.in(func(ctx context.Context) error { return k.SetLayout(ctx, layout) }); err != nil {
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
		if err := w.places["n1"].keeper.SetLayout(w.t.Context(), "striped"); err == nil {
			t.Error("an unknown layout is accepted")
		}
	})
}

func TestLayoutNeedsItsFeatureLevel(t *testing.T) {
	inWorld(t, func(w *world) {
		w.level = feature.Layouts - 1
		w.founded("n1", "n2", "n3")
		if err := w.places["n2"].keeper.SetLayout(w.t.Context(), ring.Grouped); !errors.Is(err, feature.ErrDisabled) {
			t.Errorf("SetLayout: %v, want ErrDisabled", err)
		}
		if got := w.state("n2").Ring.Record().Layout; got != ring.Scattered {
			t.Errorf("the layout is %v, want scattered", got)
		}
	})
}

func TestFirstLayoutSuitsEveryRunningNode(t *testing.T) {
	t.Parallel()
	for status, want := range map[membership.Status]ring.Layout{
		membership.Alive: ring.Scattered, membership.Suspect: ring.Scattered, membership.Down: ring.Grouped,
	} {
		nodes := []membership.Node{{Name: "new", Status: membership.Alive}, {Name: "old", Status: status}}
		nodes[0].Levels.Supported = feature.Layouts
		nodes[1].Levels.Supported = feature.Layouts - 1
		if got := firstLayout(membership.NewView(nodes)); got != want {
			t.Errorf("beside an older node that is %s: %v, want %v", status, got, want)
		}
	}
}

func TestGroupedRingIsNotAdoptedBeforeItsLevelIsRequired(t *testing.T) {
	inWorld(t, func(w *world) {
		w.founded("n1")
		founder := w.places["n1"]
		said := founder.keeper.knowledge()
		k := New(Config{Name: "n2", Storage: 99, Partitions: worldPartitions}, nil, founder.keeper.pool, nil, founder.keeper.clock, founder.keeper.logger)
		errSave := errors.New("the store is read-only")
		k.RequireLevelWith(func(_ context.Context, level feature.Level) error {
			if level != feature.Layouts {
				t.Errorf("level %d is required, want feature.Layouts", level)
			}
			return errSave
		})
		if err := k.learn(w.t.Context(), &said); !errors.Is(err, errSave) || k.State() != nil {
			t.Errorf("learn: %v; a ring is known: %t; want errSave, false", err, k.State() != nil)
		}
	})
}
