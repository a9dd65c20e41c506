package txnmodel

import (
	"fmt"
	"hash/maphash"

	"github.com/thunderdb/thunderdb/test/model/search"
)

// A Violation names a property that does not hold.
type Violation string

// The violations.
const (
	NotSerializable Violation = "the history is not strictly serializable"
	NotExactlyOnce  Violation = "a request committed twice, or despite a no-write reply"
	LostWrite       Violation = "the state after a crash matches no serialization"
	TornTree        Violation = "a crash leaves a torn tree"
	LeakedPage      Violation = "a crash leaves a page that was freed"
)

// Error implements error.
func (v Violation) Error() string { return string(v) }

// A Report is the outcome of a search.
type Report struct {
	States   int
	Finished int // states in which every operation has returned
}

// step describes a transition: a format and its two arguments.
type step struct {
	text string
	a, b int
}

func (st step) String() string { return fmt.Sprintf(st.text, st.a, st.b) }

type model struct {
	Scenario
	histories *histories
	visit     func(*state, step) // receives the successors of the state that is being expanded
	successor state
	returned  values // by the operation that completed last
}

// Check searches sc breadth first. It stops at the first [Violation], with an error that lists the
// steps leading to it. It identifies states by a 128-bit hash, and panics if sc exceeds the limits
// given in [Scenario].
func Check(sc Scenario) (r Report, err error) {
	m := &model{Scenario: sc, histories: newHistories(sc.Initial)}
	seeds := [2]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()}
	r.States, err = search.Space[state, [2]uint64, step]{
		Initial: []state{m.initial()},
		Key: func(s *state) [2]uint64 {
			return [2]uint64{maphash.Comparable(seeds[0], *s), maphash.Comparable(seeds[1], *s)}
		},
		Expand: func(s *state, emit func(*state, step)) error {
			if v := m.violation(s); v != "" {
				return v
			}
			if m.finished(s) {
				r.Finished++
			}
			m.visit = emit
			m.expand(s)
			return nil
		},
	}.Check()
	return r, err
}

func (m *model) initial() (s state) {
	for k, v := range m.Initial {
		s.keys[k].value = v
		if m.Peeks > 0 && v.Type != Absent { // Its version must differ from that of a lost key.
			s.keys[k] = entry{value: v, version: 1, logical: 1}
			s.lagging[k] = s.keys[k]
		}
	}
	s.head.epoch = 1
	s.executors[0] = executor{phase: idle, epoch: 1}
	return s
}

// expand emits every successor of s.
func (m *model) expand(s *state) {
	for c := range m.Clients {
		if m.retries(c) {
			m.stepOrigin(s)
		} else {
			m.stepClient(s, c)
		}
	}
	for i := range s.executors {
		m.stepBackground(s, i)
		if m.Optional > 0 {
			m.stepOptional(s, i)
		}
		switch s.executors[i].phase {
		case down:
			if s.takeovers < m.Takeovers {
				m.takeOver(*s, i)
			}
		case recovering:
			m.stepRecovery(s, i)
		case idle:
			m.receive(s, i)
			m.evict(s, i)
			if s.writeBacks < m.WriteBacks {
				m.startWriteBacks(s, i)
			}
		default:
			m.stepBatch(s, i)
		}
	}
	for slot, w := range s.writes {
		if w.epoch != 0 {
			m.land(*s, slot)
		}
	}
	if m.Peeks > 0 {
		m.stepReplicas(s)
	}
	if s.clock < m.Ticks {
		m.tick(*s)
	}
}

// emit passes on a copy of s, so that the callers' states stay on the stack.
func (m *model) emit(s *state, st step) {
	m.successor = *s
	m.visit(&m.successor, st)
}

func (m *model) finished(s *state) bool {
	for c := range m.Clients {
		if _, ok := m.op(s, c); ok {
			return false
		}
	}
	return true
}

func (m *model) violation(s *state) Violation {
	if s.audit.duplicate {
		return NotExactlyOnce
	}
	for op, told := range s.audit.toldNoWrite[0] {
		if told && s.audit.committed[0][op] {
			return NotExactlyOnce
		}
	}
	h := &m.histories.all[s.history]
	if len(h.serializations) == 0 {
		return NotSerializable
	}
	st := s.recovered()
	vs := values{st.keys[0].value, st.keys[1].value}.at(s.clock)
	vs[0] = resolve(vs[0], st.pages)
	switch {
	case vs[0].Type == tornTree:
		return TornTree
	case s.audit.swept && (!st.pages[0].deleted || !st.pages[1].deleted):
		return LeakedPage
	case !h.allows(vs):
		return LostWrite
	}
	return ""
}
