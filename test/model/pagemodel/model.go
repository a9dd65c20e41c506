// Package pagemodel checks that a page of a listing shows each transaction wholly or not at all, and every one that had
// committed when the listing began. Package txn/rewind implements the protocol.
//
// Two transactions write two of three keys each, at the same journal or at different ones. Claims are released at any
// time, and one executor may be replaced at any time. A listing reads the keys one after another. It may leave any
// journal out of its snapshot, which stands for an executor that is idle or does not answer, or
// a journal that is down throughout the second scan.
//
// The model omits replicas, plain writes, and the limit on an executor's saved keys. An entry or a head counts as recent
// if it was written after the listing began. The product's clocks make that true of some older ones too.
package pagemodel

import (
	"fmt"

	"github.com/thunderdb/thunderdb/test/model/search"
)

const (
	keyCount     = 3
	journalCount = 2
	txnCount     = 2
)

// Flaw removes one rule from the protocol. The empty Flaw removes none.
type Flaw string

// Each of these makes the check fail.
const (
	IgnoreRecentEntries Flaw = "only claims make a listing ask the journals"
	IgnoreNewEpoch      Flaw = "a listing does not compare epochs"
	SkipCommonCut       Flaw = "each journal keeps the cut at which it has opened the snapshot"
	UndoUnseen          Flaw = "a listing also undoes transactions that began after its scan"
	SkipHeadCheck       Flaw = "a listing does not check the journals that are not in its snapshot"
)

// Txn is a transaction that writes two keys at a journal.
type Txn struct {
	Journal int
	Keys    [2]int
}

// Scenario is what runs beside the listing.
type Scenario struct {
	Txns [txnCount]Txn
	Flaw Flaw
}

// writers is the value of a key: the set of transactions that have written it.
type writers uint8

type state struct {
	keys     [keyCount]key
	journals [journalCount]journal
	txns     [txnCount]txn
	replaced bool // An executor has been replaced.
	listing  listing
}

// Check explores all interleavings, and returns the number of states.
func (sc Scenario) Check() (int, error) {
	return search.Space[state, state, string]{
		Initial: []state{{}},
		Key:     func(s *state) state { return *s },
		Expand:  sc.expand,
	}.Check()
}

// stepper emits the successor that a change makes of the current state.
type stepper func(name string, change func(*state))

func (sc Scenario) expand(s *state, emit func(*state, string)) error {
	if s.listing.phase == answered {
		return sc.checkPage(&s.listing)
	}
	step := func(name string, change func(*state)) {
		next := *s
		change(&next)
		emit(&next, name)
	}
	sc.stepExecutors(s, step)
	sc.stepListing(s, step)
	return nil
}

func (sc Scenario) checkPage(l *listing) error {
	for t, txn := range sc.Txns {
		inFirst := l.page[txn.Keys[0]]&(1<<t) != 0
		inSecond := l.page[txn.Keys[1]]&(1<<t) != 0
		if inFirst != inSecond {
			return fmt.Errorf("the page %v shows a part of transaction %d", l.page, t)
		}
		if !inFirst && l.required&(1<<t) != 0 {
			return fmt.Errorf("the page %v lacks transaction %d, which had committed before", l.page, t)
		}
	}
	return nil
}
