package txnmodel

import (
	"fmt"
	"hash/maphash"
	"slices"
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

// A Report is the outcome of a search.
type Report struct {
	States    int
	Finished  int       // states in which every operation has returned
	Violation Violation // empty if all properties hold
	Trace     []string  // a shortest execution that leads to the violation
}

// step describes a transition: a format and its two arguments.
type step struct {
	text string
	a, b int
}

type visit struct {
	parent int
	step   step
}

type queued struct {
	state state
	visit int
}

type model struct {
	Scenario
	histories *histories
	seeds     [2]maphash.Seed
	seen      map[[2]uint64]struct{}
	visits    []visit
	current   int // the visit being expanded
	queue     []queued
	report    Report
}

// Check searches sc breadth-first and stops at the first violation. It identifies states by a
// 128-bit hash, and panics if sc exceeds the limits given in [Scenario].
func Check(sc Scenario) Report {
	m := &model{
		Scenario:  sc,
		histories: newHistories(sc.Initial),
		seeds:     [2]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()},
		seen:      map[[2]uint64]struct{}{},
	}
	var s state
	for k, v := range sc.Initial {
		s.keys[k].value = v
	}
	s.head.epoch = 1
	s.executors[0] = executor{phase: idle, epoch: 1}
	m.emit(&s, step{})

	var level []queued
	for len(m.queue) > 0 && m.report.Violation == "" {
		level, m.queue = m.queue, level[:0]
		for i := range level {
			m.current = level[i].visit
			m.expand(&level[i].state)
		}
	}
	m.report.States = len(m.visits)
	return m.report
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
	if s.clock < m.Ticks {
		m.tick(*s)
	}
}

// emit checks and queues s, unless it has been visited.
func (m *model) emit(s *state, st step) {
	hash := [2]uint64{maphash.Comparable(m.seeds[0], *s), maphash.Comparable(m.seeds[1], *s)}
	if _, ok := m.seen[hash]; ok || m.report.Violation != "" {
		return
	}
	m.seen[hash] = struct{}{}
	id := len(m.visits)
	m.visits = append(m.visits, visit{m.current, st})
	m.queue = append(m.queue, queued{*s, id})
	if m.finished(s) {
		m.report.Finished++
	}
	if m.report.Violation = m.violation(s); m.report.Violation == "" {
		return
	}
	for ; id != 0; id = m.visits[id].parent {
		st := m.visits[id].step
		m.report.Trace = append(m.report.Trace, fmt.Sprintf(st.text, st.a, st.b))
	}
	slices.Reverse(m.report.Trace)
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
