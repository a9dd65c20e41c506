//go:build !race

package topology

import (
	"slices"
	"testing"

	"github.com/thunderdb/thunderdb/node/internal/planner"
	"github.com/thunderdb/thunderdb/node/internal/ringrules"
	"github.com/thunderdb/thunderdb/ring"
)

// noteDispute counts a promise whose accepted record differs from one that the proposer has already heard of.
func (s *sim) noteDispute(p *proposer, v vote) {
	if v.Record != nil && p.best != (Ballot{}) && !sameRecord(v.Record, p.record) {
		s.disputes++
	}
}

// checkChosen treats a record as decided once a majority has accepted it in one ballot. Its proposer could learn that
// at any later time.
func (s *sim) checkChosen() {
	for _, n := range s.nodes {
		own := n.led.Vote
		agrees := func(m ring.Member) bool {
			other := s.node(m.Storage).led.Vote
			return other.Version == own.Version && other.Accepted == own.Accepted
		}
		if own.Record != nil && ringrules.Majority(n.led.newest(), agrees) {
			s.checkRecords(&hardState{Records: []ring.Record{*own.Record}})
		}
	}
}

// reweigh returns a change that no other node proposes.
func (n *simNode) reweigh() planner.Change {
	return planner.Change{Alter: []ring.Member{{Name: n.name, Storage: n.id, Weight: 2}}}
}

// contest lets a random node propose, and interrupts it soon after its accept phase has begun. Of the messages still
// in flight, some arrive during later proposals, and the others are lost.
func (s *sim) contest() {
	n := s.nodes[s.rnd.IntN(len(s.nodes))]
	n.propose(n.reweigh)
	for len(s.flying) > 0 {
		if n.asked && s.rnd.IntN(3) == 0 {
			break
		}
		s.arrive(&s.flying)
		s.checkChosen()
	}
	s.flying = slices.DeleteFunc(s.flying, func(func()) bool { return s.rnd.IntN(4) > 0 })
	if s.rnd.IntN(10) == 0 {
		n.crash()
	}
}

// In the other simulations, proposals are too rare for acceptors to hold different records.
func TestCompetingProposersDecideOneRecord(t *testing.T) {
	t.Parallel()
	rings := map[string]*ring.Ring{}
	disputes := 0
	for seed := range uint64(1000) {
		s := newSim(t, seed, rings)
		for range 20 {
			s.contest()
		}
		disputes += s.disputes
	}
	if disputes < 50 {
		t.Errorf("proposers heard of two different records %d times; want at least 50 for coverage", disputes)
	}
	t.Logf("%d disputes", disputes)
}
