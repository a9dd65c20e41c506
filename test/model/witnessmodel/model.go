// Package witnessmodel checks how peers detect that a store is an old copy; see node/internal/witness.
//
// One node saves, restarts, is copied and returns to the copy. Two peers exchange notes with it, save what they
// remember, and crash. The model also tracks which saves each state descends from, which no real node knows. The node
// must find a rollback in a peer's note exactly if that peer has taken in a save that the store has lost.
package witnessmodel

import (
	"errors"
	"fmt"

	"github.com/thunderdb/thunderdb/test/model/search"
)

// Flaw is a rule that is left out, to show that it is needed.
type Flaw string

// The flaws.
const (
	None             Flaw = ""
	OnlyCount        Flaw = "positions are compared by their count alone, like clock bounds"
	OnlyRun          Flaw = "positions are compared by their run alone"
	AnnounceUnsaved  Flaw = "a position is announced before it is saved"
	ReplaceUnchecked Flaw = "a peer replaces a position that the node has not checked"
	TrimUnchecked    Flaw = "the history is trimmed before the node has checked all peers"
	KeepEra          Flaw = "accepting a rollback starts no new era"
)

const (
	peers    = 2
	maxRuns  = 3
	maxSaves = 4
)

// saves is a set of saves, by their order in time.
type saves uint8

type position struct{ era, run, count uint8 }

// store is the durable state of the node.
type store struct {
	era, floor, count uint8
	last              [maxRuns + 1]uint8 // It has the last count of each run, or 0.
	descends          saves
}

// memory is what a peer remembers of the node.
type memory struct {
	position position
	seen     saves
}

// process is the volatile state of the node.
type process struct {
	announced  memory
	met        [peers]bool
	checked    [peers]position
	rolledBack bool
}

type state struct {
	store, snapshot   store
	process           process
	volatile, durable [peers]memory
	run, saved        uint8
	restored          bool
}

type model struct {
	flaw Flaw
	from *state
	emit func(*state, string)
}

// Check returns a shortest counterexample, or nil.
func Check(flaw Flaw) error {
	_, err := search.Space[state, state, string]{
		Initial: []state{{run: 1}},
		Key:     func(s *state) state { return *s },
		Expand:  func(s *state, emit func(*state, string)) error { return model{flaw, s, emit}.expand() },
	}.Check()
	return err
}

func (m model) expand() error {
	for _, remembered := range m.from.volatile {
		lost := remembered.seen&^m.from.store.descends != 0
		found := !m.contains(remembered.position)
		if lost && !found {
			return errors.New("a rollback goes unnoticed")
		}
		if found && (!lost || !m.from.restored) {
			return errors.New("an intact store is taken for an old copy")
		}
	}
	m.nodeSteps()
	for peer := range peers {
		m.peerSteps(peer)
	}
	return nil
}

func (m model) contains(p position) bool {
	own := m.from.store
	switch {
	case p.era != own.era:
		return p.era < own.era
	case p.count <= own.floor:
		return true
	case m.flaw == OnlyCount:
		return p.count <= own.count
	case m.flaw == OnlyRun:
		return own.last[p.run] > 0
	}
	return p.count <= own.last[p.run]
}

func (m model) step(enabled bool, name string, change func(*state)) {
	if enabled {
		next := *m.from
		change(&next)
		m.emit(&next, name)
	}
}

func (m model) nodeSteps() {
	from := m.from
	maySave := from.saved < maxSaves && !from.process.rolledBack
	m.step(maySave, "the node saves", (*state).save)
	m.step(maySave, "a save fails, but is durable", func(s *state) {
		s.save()
		s.process.announced = from.process.announced
	})
	m.step(maySave && m.flaw == AnnounceUnsaved, "a save is lost", func(s *state) {
		s.save()
		s.store = from.store
	})
	mayTrim := from.process.met == [peers]bool{true, true} || m.flaw == TrimUnchecked
	m.step(mayTrim, "the node trims its history", func(s *state) {
		for run := range s.run {
			s.store.floor = max(s.store.floor, s.store.last[run])
			s.store.last[run] = 0
		}
	})
	m.step(from.run < maxRuns, "the node restarts", (*state).restart)
	m.step(!from.restored, "the store is copied", func(s *state) { s.snapshot = s.store })
	m.step(!from.restored && from.run < maxRuns, "the node starts on the copy", func(s *state) {
		s.store = s.snapshot
		s.snapshot = store{}
		s.restored = true
		s.restart()
	})
	m.step(from.process.rolledBack, "the loss is accepted", func(s *state) {
		s.store.descends = 1<<s.saved - 1
		s.process = process{}
		if m.flaw != KeepEra {
			s.store.era++
		}
	})
}

func (s *state) save() {
	s.store.count++
	s.store.last[s.run] = s.store.count
	s.store.descends |= 1 << s.saved
	s.saved++
	s.process.announced = memory{position{s.store.era, s.run, s.store.count}, s.store.descends}
}

// restart also forgets a rollback that the node has found, as after a crash before it was saved.
func (s *state) restart() {
	s.run++
	s.process = process{}
}

func (m model) peerSteps(peer int) {
	node := m.from.process
	known := m.from.volatile[peer].position
	name := fmt.Sprint("peer ", peer)
	m.step(true, name+" sends a note", func(s *state) {
		if !m.contains(known) {
			s.process.rolledBack = true
			return
		}
		s.process.met[peer] = true
		s.process.checked[peer] = known
	})
	announces := node.announced != memory{} && !node.rolledBack
	sameRun := known.era == node.announced.position.era && known.run == node.announced.position.run
	replaces := known == position{} || sameRun || known == node.checked[peer] || m.flaw == ReplaceUnchecked
	m.step(announces && replaces, name+" receives a note", func(s *state) {
		s.volatile[peer].position = node.announced.position
		s.volatile[peer].seen |= node.announced.seen
	})
	if peer == 0 { // The peers are alike, so crashes of one are enough.
		m.step(true, name+" saves", func(s *state) { s.durable[peer] = s.volatile[peer] })
		m.step(true, name+" crashes", func(s *state) { s.volatile[peer] = s.durable[peer] })
	}
}
