package ringmodel

import (
	"errors"
	"hash/maphash"

	"github.com/thunderdb/thunderdb/test/model/search"
)

// The violations that [Check] reports.
var (
	ErrStaleRead = errors.New("stale read")
	ErrStuck     = errors.New("the rebalance is stuck")
)

// Check searches all states of a scenario breadth first, and returns how many it reached. It stops
// at the first violation, with an error that lists the steps leading to it. The scenario must
// have at least one ring.
func Check(scenario Scenario) (states int, err error) {
	return (&model{Scenario: scenario}).check()
}

// check identifies states by 64-bit fingerprints, which are equal for symmetric states. A collision
// would skip a state; with ten million states, the odds are below one in 10,000, and each run uses a
// new seed.
func (m *model) check() (int, error) {
	seed := maphash.MakeSeed()
	renamings := m.symmetries()
	var out successors
	return search.Space[state, uint64, event]{
		Initial: []state{m.initial()},
		Key: func(s *state) uint64 {
			least := maphash.Comparable(seed, *s)
			for i := range renamings {
				least = min(least, maphash.Comparable(seed, renamings[i].state(s)))
			}
			return least
		},
		Expand: func(s *state, emit func(*state, event)) error {
			steps, stuck := m.steps(s, &out)
			for i := range steps {
				emit(&steps[i].next, steps[i].event)
			}
			return errors.Join(m.staleRead(s), stuck)
		},
	}.Check()
}

// steps returns the steps to explore from s, using out as a buffer.
//
// An eager step only publishes a progress counter. Others can act on it arbitrarily late, so
// delaying it adds no behavior, and it is explored alone.
//
// Rebalance steps cannot repeat indefinitely, so progress holds unless they run out early. That is
// ErrStuck, except while a request that will time out holds up an acknowledgement.
func (m *model) steps(s *state, out *successors) ([]step, error) {
	out.from = *s
	out.steps = out.steps[:0]
	m.rebalanceSteps(s, out)
	halted := len(out.steps) == 0 && !m.complete(s)
	if halted && s.reached(m.serving(s), acked, s.chosen) && !m.healingMayWait(s) {
		return nil, ErrStuck
	}
	for i := range out.steps {
		if out.steps[i].eager && !m.unreduced {
			return out.steps[i : i+1], nil
		}
	}
	m.writeSteps(s, out)
	m.readSteps(s, out)
	m.slowReadSteps(s, out)
	m.faultSteps(s, out)
	m.damageSteps(s, out)
	return out.steps, nil
}
