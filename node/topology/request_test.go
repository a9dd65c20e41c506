package topology

import (
	"errors"
	"strings"
	"sync"
	"testing"
	"time"
)

func TestMayLeaveNamesTheMemberThatARebalanceWaitsFor(t *testing.T) {
	inWorld(t, func(w *world) {
		w.founded("n1", "n2", "n3", "n4")
		w.places["n3"].data.blocks(true)
		go func() { _ = w.places["n2"].keeper.Leave(w.t.Context(), ChangeOptions{}) }()
		w.awaitThat("the leave to be under way", func() bool { return w.state("n1").Ring.Index("n2") < 0 })
		if err := w.places["n1"].keeper.MayLeave(); !errors.Is(err, ErrBusy) || !strings.Contains(err.Error(), "n2 is leaving") {
			t.Errorf("MayLeave while n2 leaves = %v, want ErrBusy that names n2", err)
		}
		w.kill("n3")
		if err := w.places["n1"].keeper.MayLeave(); !errors.Is(err, ErrBlocked) || !strings.Contains(err.Error(), "thunderdb forget n3") {
			t.Errorf("MayLeave with n3 down = %v, want ErrBlocked with advice to forget n3", err)
		}
	})
}

func TestConcurrentRequestsSucceedIfVotesAreSlow(t *testing.T) {
	inWorld(t, func(w *world) {
		names := []string{"n1", "n2", "n3", "n4"}
		w.founded(names...)
		delays := map[string]time.Duration{string(askPrepare): 100 * time.Millisecond, string(askAccept): 2 * time.Second}
		w.breaks(func(_, _, question string) (time.Duration, bool) { return delays[question], false })
		began := time.Now()
		var requests sync.WaitGroup
		for _, name := range names {
			requests.Go(func() {
				if err := w.places[name].keeper.SetReplicas(w.t.Context(), 4, ChangeOptions{}); err != nil {
					w.t.Errorf("SetReplicas at %s failed after %v: %v", name, time.Since(began), err)
				}
			})
			w.pass(300 * time.Millisecond)
		}
		requests.Wait()
	})
}
