package ringmodel

import (
	"errors"
	"fmt"
	"hash/maphash"
	"slices"
	"strings"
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

// search remembers states by 64-bit fingerprints. A collision would skip a state; with ten million
// states, the odds are below one in 10,000, and each run uses a new seed.
type search struct {
	*model
	seed      maphash.Seed
	renamings []renaming
	parent    map[uint64]uint64 // the initial state is its own parent
}

func (m *model) check() (int, error) {
	c := search{m, maphash.MakeSeed(), m.symmetries(), map[uint64]uint64{}}
	level := []state{m.initial()}
	root := c.fingerprint(&level[0])
	c.parent[root] = root
	var out successors
	for len(level) > 0 {
		var nextLevel []state
		for i := range level {
			s := &level[i]
			id := c.fingerprint(s)
			steps, stuck := m.steps(s, &out)
			if err := errors.Join(m.staleRead(s), stuck); err != nil {
				return len(c.parent), fmt.Errorf("%w, after:%s", err, c.trace(id))
			}
			for j := range steps {
				child := c.fingerprint(&steps[j].next)
				if _, seen := c.parent[child]; !seen {
					c.parent[child] = id
					nextLevel = append(nextLevel, steps[j].next)
				}
			}
		}
		level = nextLevel
	}
	return len(c.parent), nil
}

// steps returns the steps to explore from s, using out as a buffer.
//
// An eager step only publishes a progress counter. Others can act on it arbitrarily late, so
// delaying it adds no behavior, and it is explored alone.
//
// Rebalance steps cannot repeat indefinitely, so progress holds unless they run out early. That is
// ErrStuck, except while a request that will time out holds up an acknowledgement.
func (m *model) steps(s *state, out *successors) ([]step, error) {
	out.from, out.steps = *s, out.steps[:0]
	m.rebalanceSteps(s, out)
	if len(out.steps) == 0 && !m.complete(s) && s.reached(m.serving(s), acked, s.chosen) {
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
	return out.steps, nil
}

// fingerprint is the same for all states that are symmetric to s.
func (c *search) fingerprint(s *state) uint64 {
	least := maphash.Comparable(c.seed, *s)
	for i := range c.renamings {
		least = min(least, maphash.Comparable(c.seed, c.renamings[i].state(s)))
	}
	return least
}

// trace replays the path to a visited state and describes it, one step per line.
func (c *search) trace(id uint64) string {
	var path []uint64
	for ; c.parent[id] != id; id = c.parent[id] {
		path = append(path, id)
	}
	var text strings.Builder
	s := c.initial()
	for _, want := range slices.Backward(path) {
		steps, _ := c.steps(&s, new(successors)) // a state with a child is not stuck
		taken := steps[slices.IndexFunc(steps, func(st step) bool { return c.fingerprint(&st.next) == want })]
		fmt.Fprintf(&text, "\n%v", taken.event)
		s = taken.next
	}
	return text.String()
}
