//go:build !race

package topology

import (
	"testing"

	"github.com/thunderdb/thunderdb/node/internal/planner"
	"github.com/thunderdb/thunderdb/node/internal/ringrules"
	"github.com/thunderdb/thunderdb/ring"
)

// cancel proposes a record that cancels what it can, and keeps some of the joining members.
func (n *simNode) cancel() {
	first := n.led.cancellableBy(n.id)
	if first == 0 {
		return
	}
	if n.led.isCancelled(first - 1) {
		n.sim.fail("%s%d would restore the cancelled version %d", n.name, n.id, first-1)
	}
	s := newState(n.name, n.led, n.sim.allRingsOf(n.led), func() {})
	if ringrules.HasOrphans(s.Live[0], s.Forgotten) {
		return
	}
	keep := func(ring.Member) bool { return n.led.spansGenerations() || n.sim.rnd.IntN(2) == 0 }
	n.proposeRecord(planner.Reverted(s.Ring, n.led.record(first-1), keep))
}

// lastLive returns the newest version up to v that no record up to known cancels.
func (s *sim) lastLive(v, known uint64) uint64 {
	for later := known; later > v; later-- {
		if first := s.decided[later].Cancels; first != 0 {
			v = min(v, first-1)
		}
	}
	return v
}

// This runs the real rules and votes, which the model replaces with single steps.
func TestCancellationsInAnyOrderLoseNoWrite(t *testing.T) {
	if testing.Short() {
		t.Skip("it simulates many rebalances")
	}
	t.Parallel()
	rings := map[string]*ring.Ring{}
	cancelled := 0
	for seed := range uint64(300) {
		s := newSim(t, seed, rings)
		for i := range 1200 {
			s.step()
			if n := s.nodes[s.rnd.IntN(len(s.nodes))]; n.runs() && s.rnd.IntN(40) == 0 {
				n.cancel()
			}
			if i%4 == 0 {
				s.check()
			}
		}
		s.settle()
		for _, r := range s.decided {
			for v := r.Cancels; v != 0 && v < r.Version; v++ {
				cancelled++
				if s.read[v] {
					s.fail("version %d was both read and cancelled", v)
				}
			}
		}
	}
	if cancelled < 300 {
		t.Errorf("only %d versions were cancelled", cancelled)
	}
}
