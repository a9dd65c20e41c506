// Package exportmodel checks that an export which survives a change of the transaction executor is still a snapshot.
//
// Each transaction increments one of two keys, so a successful export must find both at 0. Deposed executors keep
// running, and messages are late, lost or repeated. An executor that does not ask for the open snapshots stands for
// a lost message. The model omits pages, plain writes and the other journals.
//
// frozen.go has a second model, of an export while the stores reject writes.
package exportmodel

import (
	"errors"
	"fmt"

	"github.com/thunderdb/thunderdb/test/model/search"
)

// Flaw removes one rule from the protocol.
type Flaw string

// The flaws. The zero value is the real protocol.
const (
	IgnoreEpoch     Flaw = "the inbox accepts entries from a deposed executor"
	IgnoreCoverage  Flaw = "a successor resumes the snapshot after any write"
	ReopenUnsealed  Flaw = "the reader reopens the snapshot with an inbox that still accepts entries"
	SkipFinalCheck  Flaw = "the reader does not check the snapshot after its last key"
	PreferExecutors Flaw = "the executor's entry overrides that of the inbox"
)

const (
	keys      = 2
	executors = 2
	attempts  = 3
)

// image is the saved value of a key.
type image struct {
	saved bool
	value int8
}

func (first image) or(second image) image {
	if first.saved {
		return first
	}
	return second
}

// entries has the earlier values of all keys that were changed up to either write in covers.
type entries struct {
	images [keys]image
	covers [2]int8
}

type executor struct {
	seq, lastWrite int8
	asked, open    bool
	// writing is 1 plus the key of an attempt that is validated and not yet committed, or 0.
	writing          int8
	pending, sending entries
	inFlight         bool
}

type state struct {
	values    [keys]int8
	executors [executors]executor
	current   int8
	attempted int8

	inbox  entries
	epoch  int8
	sealed bool
	// step counts the reader's steps, of which each key has three.
	step        int8
	listed      int8
	answered    image
	wrong, done bool
}

// Check explores all executions. survives reports whether an export succeeds although two executors have written.
func Check(flaw Flaw) (states int, survives bool, err error) {
	var initial state
	initial.executors[0] = executor{asked: true, open: true}
	states, err = search.Space[state, state, string]{
		Initial: []state{initial},
		Key:     func(s *state) state { return *s },
		Expand: func(s *state, emit func(*state, string)) error {
			if s.done && s.wrong {
				return errors.New("the export has a later transaction")
			}
			if s.done {
				return nil
			}
			first := s.executors[0]
			second := s.executors[1]
			bothWrote := first.lastWrite > 0 && second.lastWrite > first.lastWrite
			survives = survives || (second.open && bothWrote)
			for i := range s.current + 1 {
				s.execute(i, flaw, emit)
				s.forward(i, flaw, emit)
			}
			s.takeOver(emit)
			s.reopen(flaw, emit)
			s.read(flaw, emit)
			return nil
		},
	}.Check()
	return states, survives, err
}

func (s state) covered(lastWrite int8) bool {
	return lastWrite == s.inbox.covers[0] || lastWrite == s.inbox.covers[1]
}

func (s state) takeOver(emit func(*state, string)) {
	if s.current+1 < executors {
		previous := s.executors[s.current]
		s.current++
		s.executors[s.current] = executor{seq: previous.seq + 1, lastWrite: previous.lastWrite}
		emit(&s, "a successor takes over")
	}
}

func (s state) execute(i int8, flaw Flaw, emit func(*state, string)) {
	e := &s.executors[i]
	switch {
	case !e.asked:
		e.asked = true
		emit(new(s), "the successor does not reach the reader")
		if !s.sealed {
			s.epoch = i
			e.open = s.covered(e.lastWrite) || flaw == IgnoreCoverage
			emit(&s, "the successor asks the reader")
		}
	case e.writing == 0 && s.attempted < attempts:
		for key := range int8(keys) {
			s.validate(i, key, emit)
		}
	case e.writing != 0 && i == s.current:
		s.values[e.writing-1]++
		e.writing = 0
		e.seq++
		e.lastWrite = e.seq
		emit(&s, "the executor commits")
	}
}

func (s state) validate(i, key int8, emit func(*state, string)) {
	e := &s.executors[i]
	s.attempted++
	e.writing = key + 1
	if e.open {
		e.pending.images[key] = e.pending.images[key].or(image{true, s.values[key]})
		e.pending.covers = [2]int8{e.lastWrite, e.seq + 1}
	}
	emit(&s, fmt.Sprintf("executor %d validates a write of key %d", i, key))
}

func (s state) forward(i int8, flaw Flaw, emit func(*state, string)) {
	e := &s.executors[i]
	accepts := !s.sealed && (s.epoch == i || flaw == IgnoreEpoch)
	switch {
	case !e.inFlight && e.pending != entries{}:
		e.sending = e.pending
		e.pending = entries{}
		e.inFlight = true
		emit(&s, "entries are sent")
	case e.inFlight && accepts:
		for key, sent := range e.sending.images {
			s.inbox.images[key] = s.inbox.images[key].or(sent)
		}
		s.inbox.covers = e.sending.covers
		emit(new(s), "entries arrive, and the acknowledgement is lost")
		e.sending = entries{}
		e.inFlight = false
		emit(&s, "entries arrive")
	}
}

func (s state) reopen(flaw Flaw, emit func(*state, string)) {
	if e := &s.executors[s.current]; e.asked && e.writing == 0 && !e.open {
		s.sealed = flaw != ReopenUnsealed
		e.open = s.covered(e.lastWrite)
		emit(&s, "the reader tries to reopen the snapshot")
	}
}

func (s state) read(flaw Flaw, emit func(*state, string)) {
	e := &s.executors[s.current]
	key := s.step / 3
	phase := s.step % 3
	s.step++
	switch {
	case key == keys:
		if e.open || flaw == SkipFinalCheck {
			s.done = true
			emit(&s, "the export ends")
		}
	case phase == 0:
		s.listed = s.values[key]
		emit(&s, "the reader lists a key")
	case phase == 1 && e.open:
		s.answered = e.sending.images[key].or(e.pending.images[key])
		emit(&s, "the reader asks the executor")
	case phase == 2:
		found := s.inbox.images[key].or(s.answered)
		if flaw == PreferExecutors {
			found = s.answered.or(found)
		}
		s.wrong = s.wrong || found.or(image{true, s.listed}).value != 0
		s.listed = 0
		s.answered = image{}
		emit(&s, "the reader reads its inbox")
	}
}
