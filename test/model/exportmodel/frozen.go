package exportmodel

import (
	"errors"

	"github.com/thunderdb/thunderdb/test/model/search"
)

// This file models an export without writes, which replays the journals itself. Two journals write, free and hand off
// one page of a collection, and may resume at any time. A plain write can remove the collection's key, and a sweeper
// then deletes the page without a commit. The model omits claims and segments.

// The flaws of an export without writes.
const (
	SkipReplay    Flaw = "the reader trusts the stored page"
	SkipHeadCheck Flaw = "the reader does not read the heads again"
	SkipKeyCheck  Flaw = "the reader does not read the key again after it has found a page missing from the stores"
)

const (
	journals    = 2
	pageCommits = 3
)

// page is the state that the commit seq has left. The zero value is a page that the stores lack.
type page struct {
	seq    int8
	exists bool
}

// pageItem is a logged change. It is a delta unless base is 0.
type pageItem struct {
	base int8
	next page
}

type journal struct {
	lastWrite int8
	pending   [pageCommits]pageItem // Zero items are absent.
}

func (j journal) replay(p page) page {
	for _, it := range j.pending {
		if it.next.seq > p.seq && (it.base == 0 || it.base == p.seq) {
			p = it.next
		}
	}
	return p
}

type readerStep int8

const (
	readFirstJournal readerStep = iota
	readSecondJournal
	listKey
	readPage
	checkKey
	checkFirstHead
	checkSecondHead
	succeeded
)

type frozenState struct {
	committed, stored page
	journals          [journals]journal
	owner             int8
	keyRemoved        bool

	step        readerStep
	read        [journals]journal
	want, found page
	pageMissing bool
}

// CheckFrozen explores all executions of an export without writes. survives reports whether one succeeds with a page
// that only the second journal has.
func CheckFrozen(flaw Flaw) (survives bool, err error) {
	_, err = search.Space[frozenState, frozenState, string]{
		Initial: []frozenState{{}},
		Key:     func(s *frozenState) frozenState { return *s },
		Expand: func(s *frozenState, emit func(*frozenState, string)) error {
			if s.step == succeeded {
				onlyInSecond := s.pageMissing && s.found.seq == s.read[1].lastWrite
				survives = survives || onlyInSecond
				if s.found != s.want {
					return errors.New("the export has a page from another moment")
				}
				return nil
			}
			s.commit(true, emit)
			s.commit(false, emit)
			s.writeBack(emit)
			s.removeCollection(emit)
			s.advanceReader(flaw, emit)
			return nil
		},
	}.Check()
	return survives, err
}

func (s frozenState) commit(exists bool, emit func(*frozenState, string)) {
	if s.keyRemoved || s.committed.seq == pageCommits {
		return
	}
	it := pageItem{next: page{seq: s.committed.seq + 1, exists: exists}}
	if exists && s.committed.exists {
		it.base = s.committed.seq
	}
	s.journals[s.owner].pending[s.committed.seq] = it
	s.journals[s.owner].lastWrite = it.next.seq
	s.committed = it.next
	emit(&s, "the owner writes or frees the page")
}

func (s frozenState) writeBack(emit func(*frozenState, string)) {
	other := 1 - s.owner
	truncated := s
	truncated.journals[other].pending = [pageCommits]pageItem{}
	emit(&truncated, "the other journal is truncated")

	s.stored = page{}
	if s.committed.exists {
		s.stored = s.committed
	}
	emit(new(s), "the page is written back")

	handedOff := s
	handedOff.owner = other
	emit(&handedOff, "the page is written back and handed off")

	s.journals[s.owner].pending = [pageCommits]pageItem{}
	emit(&s, "the page is written back, and the owner's journal is truncated")
}

func (s frozenState) removeCollection(emit func(*frozenState, string)) {
	if s.keyRemoved {
		s.stored = page{}
		emit(&s, "the sweeper deletes the page without a commit")
		return
	}
	s.keyRemoved = true
	emit(&s, "a plain write replaces the key")
}

// advanceReader emits nothing if the export fails, or does not need the page.
func (s frozenState) advanceReader(flaw Flaw, emit func(*frozenState, string)) {
	proceeds := true
	switch s.step {
	case readFirstJournal, readSecondJournal:
		j := s.step - readFirstJournal
		s.read[j] = s.journals[j]
		s.want = s.committed
	case listKey:
		proceeds = !s.keyRemoved && s.want.exists
	case readPage:
		s.pageMissing = !s.stored.exists
		s.found = s.stored
		if flaw != SkipReplay {
			s.found = s.read[1].replay(s.read[0].replay(s.stored))
		}
		proceeds = s.found.exists
	case checkKey:
		proceeds = !s.pageMissing || !s.keyRemoved || flaw == SkipKeyCheck
	case checkFirstHead, checkSecondHead:
		j := s.step - checkFirstHead
		proceeds = s.read[j].lastWrite == s.journals[j].lastWrite || flaw == SkipHeadCheck
	}
	if proceeds {
		s.step++
		emit(&s, "the reader takes its next step")
	}
}
