package topology

import (
	"slices"
	"testing"
	"time"
)

func TestDataIsCopiedButNotReadWhileAMemberIsDown(t *testing.T) {
	t.Parallel()
	for name, comes := range map[string]string{"a node joins": "n6", "a member is back empty": "n5"} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(w *world) {
				w.replicas = 5
				names := []string{"n1", "n2", "n3", "n4", "n5"}
				w.founded(names...)
				w.writeAll("n1")
				w.kill("n2")
				if slices.Contains(names, comes) {
					w.kill(comes)
				} else {
					names = append(names, comes)
				}
				w.start(comes, false)
				w.pass(20 * time.Second)
				s := w.state(comes)
				if s.Filled || s.Read == s.Ring {
					w.t.Errorf("Filled = %v; want false, and reads still on the old ring%s", s.Filled, w.describe())
				}
				for p, acked := range w.acked {
					if s.Ring.Holds(p, s.Self) && w.places[comes].data.get(p) < acked {
						w.t.Errorf("partition %d was not copied", p)
					}
				}
				w.restart("n2")
				w.await(len(names), names...)
			})
		})
	}
}

func TestWaitingNamesTheDownMemberAndTheOneThatCannotSync(t *testing.T) {
	inWorld(t, func(w *world) {
		w.founded("n1", "n2", "n3")
		w.kill("n2")
		w.breaks(func(from, _, question string) (time.Duration, bool) { return 0, from == "n4" && question == "compare" })
		w.start("n4", false)
		w.pass(20 * time.Second)
		p := w.places["n1"]
		if got := p.keeper.Waiting(p.View()); !slices.Equal(got, []string{"n2", "n4"}) || w.state("n4").Filled {
			w.t.Errorf("Waiting = %v, n4's Filled = %v; want [n2 n4], false", got, w.state("n4").Filled)
		}
	})
}
