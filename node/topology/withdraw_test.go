package topology

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node/internal/forecast"
)

func TestLeaveAtAnyMomentOfAJoinKeepsTheMajority(t *testing.T) {
	t.Parallel()
	for _, persistent := range []bool{false, true} {
		for after := time.Duration(0); after < 1500*time.Millisecond; after += 50 * time.Millisecond {
			t.Run(fmt.Sprintf("persistent=%t/%v", persistent, after), func(t *testing.T) {
				inWorld(t, func(w *world) {
					w.transit = 60 * time.Millisecond
					w.founded("n1")
					k := w.start("n2", false)
					w.places["n2"].Update(func(meta *membership.NodeMeta) { meta.Lasts = persistent })
					if err := k.Refresh(w.t.Context(), "n1"); err != nil {
						w.t.Fatal(err)
					}
					w.pass(after)
					ctx, cancel := context.WithTimeout(w.t.Context(), time.Minute)
					defer cancel()
					if err := k.Leave(ctx, ChangeOptions{}); err != nil {
						w.t.Fatal(err)
					}
					w.kill("n2")
					w.pass(5 * time.Second)
					if !w.settled(1, []string{"n1"}) {
						w.t.Errorf("the ring needs a node that has left: %s", w.describe())
					}
				})
			})
		}
	}
}

// n2 has a persistent store. It replies to the planner, and stops during the space check.
func TestNodeThatStopsAfterItsReplyJoinsOnlyAfterARestart(t *testing.T) {
	t.Parallel()
	for name, stop := range map[string]func(w *world, stopping *atomic.Bool){
		"crash":    func(w *world, _ *atomic.Bool) { w.kill("n2") },
		"shutdown": func(_ *world, stopping *atomic.Bool) { stopping.Store(true) },
		"leave":    func(w *world, _ *atomic.Bool) { w.places["n2"].keeper.Leave(w.t.Context(), ChangeOptions{}) },
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(w *world) {
				var stopping, measuring atomic.Bool
				stopped := make(chan struct{})
				w.change = func(c *Config) { c.Stopping = func() bool { return c.Name == "n2" && stopping.Load() } }
				w.prepare = func(p *place) {
					p.keeper.MeasureWith(func(context.Context) forecast.Stores {
						measuring.Store(true)
						<-stopped
						return nil
					})
				}
				w.founded("n1")
				w.start("n2", false)
				w.places["n2"].Update(func(meta *membership.NodeMeta) { meta.Lasts = true })
				w.awaitThat("the space check", measuring.Load)
				stop(w, &stopping)
				close(stopped)
				w.pass(5 * time.Second)
				if w.state("n1").Version() != 1 {
					w.t.Fatalf("n2 was admitted: %s", w.describe())
				}

				if w.up("n2") {
					w.kill("n2")
				}
				stopping.Store(false)
				w.restart("n2")
				w.await(2, "n1", "n2")
				if w.places["n1"].keeper.exits.isStopping(w.places["n2"].storage) {
					w.t.Error("n2 still counts as shutting down")
				}
			})
		})
	}
}

// The proposer falls silent after it has confirmed n3, and completes its proposal later.
func TestWithdrawalWaitsForASilentProposer(t *testing.T) {
	inWorld(t, func(w *world) {
		w.change = func(c *Config) { c.Replicas = 1 }
		w.founded("n1", "n2")
		var proposer atomic.Value
		w.breaks(func(from, to, question string) (time.Duration, bool) {
			if question == string(askAccept) {
				proposer.CompareAndSwap(nil, from)
				return voteTimeout / 2, false
			}
			return 0, from == "n3" && proposer.Load() == to
		})
		w.start("n3", false)
		w.awaitThat("the proposal", func() bool { return proposer.Load() != nil })
		w.expectExit("n3", ErrTooFew)
		w.breaks(nil)
		w.await(3, "n1", "n2", "n3")
	})
}

func TestWithdrawalDoesNotWaitForAMemberThatWasAlreadyDown(t *testing.T) {
	inWorld(t, func(w *world) {
		w.founded("n1", "n2")
		w.kill("n2")
		if err := w.start("n3", false).Refresh(w.t.Context(), "n1"); err != nil {
			w.t.Fatal(err)
		}
		began := time.Now()
		w.expectExit("n3", nil)
		if took := time.Since(began); took > askTimeout {
			w.t.Errorf("the withdrawal took %v, want at most %v", took, askTimeout)
		}
	})
}
