package topology

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/membership"
)

func TestContactsDropNodesThatGossipHasForgotten(t *testing.T) {
	t.Parallel()
	known := contacts{"here": {}, "gone": {}}
	known.forget(membership.NewView([]membership.Node{{Name: "here"}}))
	if _, here := known["here"]; !here || len(known) != 1 {
		t.Errorf("contacts after forget = %v, want only the node in the view", known)
	}
}

// foundedOf bootstraps a cluster of the given size, and returns the members' names: n01, n02 and so on.
func (w *world) foundedOf(members int) []string {
	w.t.Helper()
	var names []string
	for i := range members {
		names = append(names, fmt.Sprintf("n%02d", i+1))
	}
	w.founded(names...)
	return names
}

// Messages take time here, so that members take their steps one by one.
func TestJoinNeedsAtMost25ExchangesPerMember(t *testing.T) {
	inWorld(t, func(w *world) {
		const members = 24
		names := w.foundedOf(members)
		var talks atomic.Int64
		w.breaks(func(_, _, question string) (time.Duration, bool) {
			if question == string(askExchange) {
				talks.Add(1)
			}
			return time.Millisecond, false
		})
		w.start("new", false)
		w.awaitThat("the change begins", func() bool { return w.state("n01").Ring.Index("new") >= 0 })
		w.pass(relayPatience / 2)
		if !w.settled(members+1, append(names, "new")) {
			t.Errorf("the join has not settled, so the relay has not passed on some step%s", w.describe())
		}
		if got := talks.Load(); got > 25*members {
			t.Errorf("%d exchanges among %d members, want at most 25 per member", got, members)
		}
	})
}

func TestJoinCompletesIfSomeMembersCannotReachTheRelay(t *testing.T) {
	inWorld(t, func(w *world) {
		names := w.foundedOf(smallCluster + 1)
		w.breaks(func(from, to, question string) (time.Duration, bool) {
			return 0, question == string(askExchange) && min(from, to) == "n01" && max(from, to) > "n05" && max(from, to) != "new"
		})
		w.start("new", false)
		w.await(len(names)+1, append(names, "new")...)
	})
}

func TestJoinWaitsForADeadRelayAndResumesWhenItReturns(t *testing.T) {
	inWorld(t, func(w *world) {
		names := append(w.foundedOf(smallCluster+1), "new")
		w.breaks(func(_, _, _ string) (time.Duration, bool) { return 100 * time.Millisecond, false })
		w.start("new", false)
		w.awaitThat("the change begins", func() bool { return !w.state("n02").Settled() })
		w.kill("n01")
		for _, name := range names[1:] {
			p := w.places[name]
			w.awaitThat(name+" waits for n01 alone", func() bool { return slices.Equal(p.keeper.Waiting(p.View()), names[:1]) })
		}
		w.restart("n01")
		w.await(len(names), names...)
	})
}
