//go:build !race

package topology

import (
	"slices"
	"testing"

	"github.com/thunderdb/thunderdb/node/internal/planner"
	"github.com/thunderdb/thunderdb/ring"
)

// survive destroys random nodes, whatever is in progress, and lets the survivors force-remove them. It returns false if
// no survivor that holds data can do so.
func (s *sim) survive() bool {
	s.flying, s.slow = nil, nil
	var left []*simNode
	for _, n := range s.nodes {
		n.crash()
		if !n.wiped && n.runs() && s.rnd.IntN(5) < 2 {
			left = append(left, n)
		}
	}
	if len(left) == 0 {
		return false
	}
	by := left[s.rnd.IntN(len(left))]
	for _, n := range left {
		by.learn(n.knowledge())
	}
	if !by.led.isMember(by.id) || !by.runs() {
		return false // it would ask a member, or is forgotten
	}
	var returned []*simNode
	for _, n := range s.nodes {
		if !slices.Contains(left, n) && n.led.hi() > 0 && !n.wiped {
			n.wiped, n.store = true, 0
			returned = append(returned, s.add(n.name))
		}
	}
	s.forget(by.led.hi())
	s.acked &= s.held(by)
	s.logf("%s%d goes on by force", by.name, by.id)
	record, err := forced(s.ringsOf(by.led), func(m ring.Member) bool { return !s.node(m.Storage).wiped })
	if err != nil {
		s.fail("%s%d cannot go on: %v", by.name, by.id, err)
	}
	for _, n := range returned {
		nameTaken := slices.ContainsFunc(record.Members, func(m ring.Member) bool { return m.Name == n.name })
		if !nameTaken && s.rnd.IntN(2) == 0 {
			record.Members = append(record.Members, ring.Member{Name: n.name, Storage: n.id, Weight: 1})
			left = append(left, n)
		}
	}
	planner.SortMembers(record.Members)
	in := by.knowledge()
	in.Records = append(slices.Clone(in.Records), record)
	for _, n := range left {
		n.learn(in)
	}
	return true
}

// forget discards the versions after the given one, which only the lost nodes knew.
func (s *sim) forget(version uint64) {
	for v := range s.decided {
		if v > version {
			delete(s.decided, v)
			delete(s.made, v)
			delete(s.read, v)
		}
	}
}

// held returns the writes that the survivors hold as replicas.
func (s *sim) held(by *simNode) uint64 {
	var held uint64
	for _, r := range s.ringsOf(by.led) {
		for _, i := range r.Replicas(0) {
			id := r.Members()[i].Storage
			if _, forgotten := by.led.removed(id); !forgotten {
				held |= s.node(id).store
			}
		}
	}
	return held
}

// serve writes through every surviving member while the rebalance is paused. It checks that each write is acknowledged
// and readable.
func (s *sim) serve() {
	s.calm = true
	defer func() { s.calm = false }()
	for _, n := range s.nodes {
		if !n.runs() || !n.led.takesPart() || s.writes == simWrites {
			continue
		}
		bit := uint64(1) << s.writes
		n.write()
		for len(s.flying)+len(s.slow) > 0 {
			messages := slices.Concat(s.flying, s.slow)
			s.flying, s.slow = nil, nil
			for _, message := range messages {
				message()
			}
		}
		if s.acked&bit == 0 {
			s.fail("%s%d cannot write", n.name, n.id)
		}
		n.ops = nil
		s.check()
	}
}

// One or more rebalances, or an earlier forced recovery, may be in progress when nodes are lost. The survivors must
// serve at once, keep their data, and complete the change.
func TestForcedRemovalAtAnyStepKeepsTheSurvivorsServing(t *testing.T) {
	if testing.Short() {
		t.Skip("it simulates many rebalances")
	}
	t.Parallel()
	rings := map[string]*ring.Ring{}
	var changing, again, superseded int
	for seed := range uint64(1200) {
		s := newSim(t, seed, rings)
		for range s.rnd.IntN(500) {
			s.step()
		}
		for round := range 1 + s.rnd.IntN(3) {
			underWay := s.underWay()
			if !s.survive() {
				break
			}
			if underWay {
				changing++
			}
			if round > 0 {
				again++
			}
			s.check()
			s.serve()
			for range s.rnd.IntN(60) {
				if n := s.nodes[s.rnd.IntN(len(s.nodes))]; n.runs() && s.rnd.IntN(10) == 0 {
					n.cancel()
				}
				s.step()
				s.check()
			}
		}
		s.settle()
		for _, r := range s.decided {
			if r.Cancels != 0 && s.decided[r.Cancels-1].Cluster != r.Cluster {
				superseded++
			}
		}
	}
	if superseded < 50 {
		t.Errorf("only %d forced versions were cancelled, want at least 50", superseded)
	}
	if changing < 200 || again < 100 {
		t.Errorf("%d forced removals happened during a rebalance and %d after another; want at least 200 and 100 for coverage",
			changing, again)
	}
}

// underWay reports whether the ring is changing.
func (s *sim) underWay() bool {
	return slices.ContainsFunc(s.nodes, func(n *simNode) bool { return n.runs() && n.led.lo() != n.led.hi() })
}
