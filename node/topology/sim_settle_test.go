//go:build !race

package topology

import (
	"math/bits"
	"testing"

	"github.com/thunderdb/thunderdb/node/internal/planner"
	"github.com/thunderdb/thunderdb/node/internal/ringrules"
	"github.com/thunderdb/thunderdb/ring"
)

// settle delivers all messages and lets every node make progress. It checks that changes complete.
func (s *sim) settle() {
	s.flying, s.slow = nil, nil
	for range 400 {
		for _, n := range s.nodes {
			if n.wiped {
				continue
			}
			n.ops = nil
			for _, o := range s.nodes {
				if !o.wiped && n.led.hi() > 0 {
					o.learn(n.knowledge())
				}
			}
			if !n.runs() {
				continue
			}
			n.ack()
			n.pull()
			n.clean()
			s.check()
			if s.rnd.IntN(4) == 0 && s.anyLost() && n.led.hi() == uint64(len(s.decided)) {
				n.propose(n.replaceLost)
			}
			if n.led.Veto != nil {
				n.proposeRecord(*n.led.Veto)
			}
			for len(s.flying) > 0 {
				message := s.flying[0]
				s.flying = s.flying[1:]
				message()
			}
		}
		if s.settled() || s.hopeless() {
			return
		}
	}
	s.fail("a change does not complete although the faults have ended")
}

func (n *simNode) replaceLost() planner.Change {
	for _, o := range n.sim.nodes {
		if _, forgotten := n.led.removed(o.id); o.wiped && !forgotten && n.led.isMember(o.id) {
			return planner.Change{Forget: []uint64{o.id}}
		}
	}
	return planner.Change{}
}

// hopeless reports whether the newest version has lost its majority, so that only a forced removal helps.
func (s *sim) hopeless() bool {
	newest := s.decided[uint64(len(s.decided))]
	if !ringrules.Majority(newest, func(m ring.Member) bool { return !s.node(m.Storage).wiped }) {
		return true
	}
	for _, n := range s.nodes {
		if c := n.replaceLost(); n.runs() && n.led.hi() == newest.Version && !c.Empty() {
			_, err := planner.Next(s.ringsOf(n.led), c)
			return err != nil
		}
	}
	return false
}

func (s *sim) settled() bool {
	newest := uint64(len(s.decided))
	for _, n := range s.nodes {
		if n.runs() && n.led.takesPart() && (n.led.lo() != newest || n.led.Read != newest) {
			return false
		}
	}
	return true
}

// This checks the package's main guarantee over many random schedules.
func TestNoOrderOfEventsLosesAWrite(t *testing.T) {
	if testing.Short() {
		t.Skip("it simulates many rebalances")
	}
	t.Parallel()
	rings := map[string]*ring.Ring{}
	versions, writes, early, hopeless, completed := 0, 0, 0, 0, uint64(0)
	for seed := range uint64(800) {
		s := newSim(t, seed, rings)
		complete := uint64(0)
		for i := range 900 {
			s.step()
			if i%4 == 0 {
				s.check()
			}
		}
		for _, n := range s.nodes {
			complete = max(complete, n.led.lo())
		}
		completed += complete - 1
		s.settle()
		if s.hopeless() {
			hopeless++
		}
		early += s.early
		versions += len(s.decided)
		writes += bits.OnesCount64(s.acked)
	}
	if versions < 2000 || writes < 5000 || early < 500 {
		t.Errorf("simulated %d versions, %d writes and %d early syncs; want at least 2000, 5000 and 500 for coverage",
			versions, writes, early)
	}
	t.Logf("%d versions, %d changes completed under way, %d writes, %d need force", versions, completed, writes, hopeless)
}
