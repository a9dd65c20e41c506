package journals

import (
	"fmt"
	"hash/maphash"
	"slices"

	"github.com/thunderdb/thunderdb/test/model/search"
)

// A Violation names a property that does not hold.
type Violation string

// The violations. A backup counts as one read of all its objects, so it must be a consistent cut.
// The order of waiters is checked only without takeovers, timeouts and impatient receivers.
const (
	NotSerializable Violation = "the history is not strictly serializable"
	LostWrite       Violation = "the final state, after a crash, matches no serialization"
	CommittedTwice  Violation = "a request committed twice"
	Overtaken       Violation = "a pop overtook an earlier waiter"
	Stuck           Violation = "some operation can never return"
)

// Error implements error.
func (v Violation) Error() string { return string(v) }

// step describes a transition: a format and its two arguments.
type step struct {
	text string
	a, b int
}

func (st step) String() string { return fmt.Sprintf(st.text, st.a, st.b) }

// An order is a permutation of the operations, with its outcome.
type order struct {
	ops     []int
	results [maxOps]values
	final   values
}

type model struct {
	Scenario
	orders    []order
	visit     func(*state, step) // receives the successors of the state that is being expanded
	successor state
}

// Check searches sc breadth first, and returns the number of states. It stops at the first
// [Violation], with an error that lists the steps leading to it. It identifies states by a 64-bit hash.
func Check(sc Scenario) (states int, err error) {
	m := &model{Scenario: sc}
	seed := maphash.MakeSeed()
	m.permute(order{})
	g := graph{ids: map[uint64]int32{}}
	id := func(s *state) int32 { return g.id(maphash.Comparable(seed, *s)) }
	var last int32 // of the successor that is being emitted
	var canFinish []bool
	space := search.Space[state, int32, step]{
		Initial: []state{m.initial()},
		Key: func(s *state) int32 {
			if s == &m.successor {
				return last
			}
			return id(s)
		},
		Expand: func(s *state, emit func(*state, step)) error {
			from := id(s)
			finished := m.returned(s) == 1<<len(m.Ops)-1
			if v := m.violation(s, finished); v != "" {
				return v
			}
			if canFinish != nil && !canFinish[from] {
				return Stuck
			}
			if finished {
				g.goals = append(g.goals, from)
			}
			m.visit = func(next *state, st step) {
				last = id(next)
				g.sources[last] = append(g.sources[last], from)
				emit(next, st)
			}
			m.expand(s)
			return nil
		},
	}
	if states, err = space.Check(); err != nil {
		return states, err
	}
	canFinish = g.reachesGoal()
	if slices.Contains(canFinish, false) {
		_, err = space.Check() // to find the steps
	}
	return states, err
}

// graph records the transitions backwards.
type graph struct {
	ids     map[uint64]int32
	sources [][]int32
	goals   []int32
}

func (g *graph) id(hash uint64) int32 {
	id, ok := g.ids[hash]
	if !ok {
		id = int32(len(g.sources))
		g.ids[hash] = id
		g.sources = append(g.sources, nil)
	}
	return id
}

func (g *graph) reachesGoal() []bool {
	reaches := make([]bool, len(g.sources))
	for queue := g.goals; len(queue) > 0; queue = queue[1:] {
		if id := queue[0]; !reaches[id] {
			reaches[id] = true
			queue = append(queue, g.sources[id]...)
		}
	}
	return reaches
}

// permute adds all orders that start with prefix.
func (m *model) permute(prefix order) {
	if len(prefix.ops) == len(m.Ops) {
		m.orders = append(m.orders, prefix)
	}
	for r, op := range m.Ops {
		if o := prefix; !slices.Contains(o.ops, r) {
			o.ops = append(slices.Clip(o.ops), r)
			o.final, o.results[r], _ = op.apply(r, o.final)
			m.permute(o)
		}
	}
}

// complete returns a result to the client. It rules out the orders that give another result, or in
// which an operation that has not started comes earlier.
func (m *model) complete(s *state, r int, result values) {
	q := &s.requests[r]
	*q = request{status: done, committed: q.committed, result: q.result}
	for i := range m.orders {
		o := &m.orders[i]
		earlier := o.ops[:slices.Index(o.ops, r)]
		if o.results[r] != result || slices.ContainsFunc(earlier, func(e int) bool { return s.requests[e].status == unsent }) {
			s.orders &^= 1 << i
		}
	}
}

func (m *model) returned(s *state) (set int) {
	for r := range m.Ops {
		if s.requests[r].status == done {
			set |= 1 << r
		}
	}
	return set
}

func (m *model) violation(s *state, finished bool) Violation {
	switch {
	case s.duplicate:
		return CommittedTwice
	case s.orders == 0:
		return NotSerializable
	case s.overtaken && len(m.Takeovers) == 0 && m.Timeouts == 0 && !m.Impatient:
		return Overtaken
	case !finished:
		return ""
	}
	final := s.recovered()
	for i := range m.orders {
		if s.orders&(1<<i) != 0 && m.orders[i].final == final {
			return ""
		}
	}
	return LostWrite
}

func (m *model) initial() (s state) {
	s.orders = 1<<len(m.orders) - 1
	s.started = 1<<m.Journals - 1
	for j := range m.Journals {
		s.heads[j].epoch = 1
		s.executors[j] = executor{phase: idle, journal: j, epoch: 1}
	}
	for r, op := range m.Ops {
		s.requests[r].journal = op.Home
	}
	return s
}

// expand emits every successor of s.
func (m *model) expand(s *state) {
	for r := range m.Ops {
		m.stepRequest(s, r)
	}
	for i := range s.executors {
		switch s.executors[i].phase {
		case stopped:
			continue
		case starting:
			m.start(*s, i)
		case replaying:
			m.replay(s, i)
		case idle:
			m.grant(s, i)
			m.release(s, i)
			m.resume(s, i)
			m.resign(s, i)
		default:
			m.stepBatch(s, i)
		}
		m.writeBack(s, i)
	}
	if s.late != (write{}) {
		m.landLate(*s)
	}
	if int(s.takeovers) < len(m.Takeovers) {
		m.takeOver(*s)
	}
}

// emit passes on a copy of s, so that the callers' states stay on the stack.
func (m *model) emit(s *state, text string, a, b int) {
	m.successor = *s
	m.visit(&m.successor, step{text, a, b})
}
