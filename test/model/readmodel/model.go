// Package readmodel checks the optimistic read of several keys that MGET uses (txn/optimistic.go).
//
// A reader reads two keys in any order, and then reads both again. It returns the first values if neither key has
// changed. Those values must have existed together at some time since it began. Meanwhile other clients set and
// delete keys, a transaction writes both, and the stores expire, purge, evict and flush. Each key is a
// linearizable register. Package txnmodel checks the executor, which runs the reads that fail validation.
package readmodel

import (
	"fmt"

	"github.com/thunderdb/thunderdb/test/model/search"
)

// Flaw removes one rule from the protocol.
type Flaw string

// The flaws.
const (
	None           Flaw = ""
	EarlyValidate  Flaw = "validation starts before all keys are read"
	IgnoreClaims   Flaw = "a claim counts as a value"
	IgnoreExpiry   Flaw = "only versions are compared"
	IgnoreDropped  Flaw = "purging or evicting a key resets its version"
	IgnoreFlushing Flaw = "a flush resets the versions"
)

const (
	keys = 2
	// maxWrites bounds the steps that take a new version.
	maxWrites = 4
	// committed is the value that the transaction writes. A plain write's value is its version.
	committed = maxWrites + 1
)

// entry is what a read of a key returns. The value of a missing key is 0.
type entry struct {
	value, version uint8
	claimed        bool
}

type state struct {
	stored [keys]entry
	// logged marks the keys whose committed value is only in the journal.
	logged [keys]bool
	clock  uint8
	// existed has a bit for each pair of values that the keys have had since the first read. For ordered reads, the
	// first key may have had its value earlier than the second.
	existed uint64
	// firstKeyHad has a bit for each value of the first key since then. Only ordered reads use it.
	firstKeyHad uint8

	first [keys]entry
	reads [keys]uint8
}

func bitOf(a, b uint8) uint64 { return 1 << (a*(committed+1) + b) }

func (s *state) visible(key int) uint8 {
	if s.logged[key] {
		return committed
	}
	return s.stored[key].value
}

// store replaces a key's entry under a new version.
func (s *state) store(key int, e entry) {
	s.clock++
	e.version = s.clock
	s.stored[key] = e
	s.logged[key] = false
}

// Check explores all executions, and returns a counterexample if there is one.
func Check(flaw Flaw) error { return explore(flaw, false) }

func explore(flaw Flaw, ordered bool) error {
	_, err := search.Space[state, state, string]{
		Initial: []state{{}},
		Key:     func(s *state) state { return *s },
		Expand: func(s *state, emit func(*state, string)) error {
			return expansion{from: s, flaw: flaw, ordered: ordered, emit: emit}.run()
		},
	}.Check()
	return err
}

// expansion emits the successors of one state.
type expansion struct {
	from    *state
	flaw    Flaw
	ordered bool
	emit    func(*state, string)
}

func (x expansion) step(name string, change func(*state)) {
	next := *x.from
	change(&next)
	if next.reads != [keys]uint8{} {
		next.existed |= bitOf(next.visible(0), next.visible(1))
		if x.ordered {
			next.noteOrder()
		}
	}
	if next.clock <= maxWrites {
		x.emit(&next, name)
	}
}

func (x expansion) run() error {
	s := x.from
	if s.reads == [keys]uint8{2, 2} {
		if s.existed&bitOf(s.first[0].value, s.first[1].value) == 0 {
			return fmt.Errorf("no correct reader could get the values %d and %d", s.first[0].value, s.first[1].value)
		}
		return nil
	}
	for key, name := range [keys]string{"a", "b"} {
		if x.ordered {
			x.readInOrder(key, name)
		} else {
			x.read(key, name)
		}
		x.write(key, name)
	}
	if s.stored[0].claimed && s.stored[1].claimed {
		x.step("commit", func(s *state) { s.logged = [keys]bool{true, true} })
	}
	x.step("flush", func(s *state) {
		s.clock++
		flushed := entry{version: s.clock}
		if x.flaw == IgnoreFlushing {
			flushed.version = 0
		}
		s.stored = [keys]entry{flushed, flushed}
		s.logged = [keys]bool{}
	})
	return nil
}

// read emits the reader's next step on a key. There is none if the reader would turn to the executor.
func (x expansion) read(key int, name string) {
	s := x.from
	if !x.usable(s.stored[key]) {
		return
	}
	switch s.reads[key] {
	case 0:
		x.readFirst(key, name)
	case 1:
		x.validate(key, name)
	}
}

// usable reports whether the reader needs no executor for an entry.
func (x expansion) usable(e entry) bool { return !e.claimed || x.flaw == IgnoreClaims }

// readFirst emits a read of the first round.
func (x expansion) readFirst(key int, name string) {
	x.step("read "+name, func(s *state) {
		s.first[key] = s.stored[key]
		s.reads[key]++
	})
}

// validate emits a read of the second round, if that may begin and finds the key unchanged.
func (x expansion) validate(key int, name string) {
	s := x.from
	found := s.stored[key]
	mayValidate := s.reads[1-key] > 0 || x.flaw == EarlyValidate
	unchanged := found == s.first[key] || (x.flaw == IgnoreExpiry && found.version == s.first[key].version)
	if mayValidate && unchanged {
		x.step("validate "+name, func(s *state) { s.reads[key]++ })
	}
}

// write emits the changes of one key.
func (x expansion) write(key int, name string) {
	x.step("set "+name, func(s *state) { s.store(key, entry{value: s.clock + 1}) })
	if x.from.stored[key].claimed {
		x.step("release "+name, func(s *state) { s.store(key, entry{value: s.visible(key)}) })
		return
	}
	x.step("claim "+name, func(s *state) { s.store(key, entry{value: s.visible(key), claimed: true}) })
	x.step("delete "+name, func(s *state) { s.store(key, entry{}) })
	x.step("expire "+name, func(s *state) { s.stored[key].value = 0 })
	x.step("purge or evict "+name, func(s *state) {
		s.store(key, entry{}) // The version stands for the GC threshold or the eviction floor.
		if x.flaw == IgnoreDropped {
			s.stored[key].version = 0
		}
	})
}
