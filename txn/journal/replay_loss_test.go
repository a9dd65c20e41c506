package journal

import (
	"errors"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/kv"
)

// commitInTwoSegments commits a record whose first segment has whole changes, and returns the key of its second.
func (e *testExecutor) commitInTwoSegments() string {
	e.t.Helper()
	e.commit(values{"a": "torn", somePage: "torn", otherPage: strings.Repeat("x", segmentBytes)})
	return string(e.Journal.Spans[len(e.Journal.Spans)-1].Key(1))
}

// loseHalfARecord returns the values from before that record.
func (e *testExecutor) loseHalfARecord() values {
	e.t.Helper()
	want := values{"a": "whole", somePage: "whole"}
	e.commit(want)
	e.stores.set(e.commitInTwoSegments(), nil)
	return want
}

func (e *testExecutor) expectLossLogged(want bool) {
	e.t.Helper()
	if got := strings.Contains(e.log.String(), "lost part of the transaction journal"); got != want {
		e.t.Errorf("a loss is logged: %t, want %t", got, want)
	}
}

func TestReplayAppliesNothingOfARecordThatIsPartlyLost(t *testing.T) {
	t.Parallel()
	first := firstExecutor(t)
	want := first.loseHalfARecord()
	e := first.successor()
	e.expectRecovered(want)
	e.expectLossLogged(true)
}

func TestFailedReadDoesNotShortenAnIncompleteJournal(t *testing.T) {
	t.Parallel()
	failEachOperation(t, ampleCache, (*testExecutor).loseHalfARecord)
}

func TestReplayAppliesNothingAfterALostSegment(t *testing.T) {
	t.Parallel()
	e := firstExecutor(t)
	e.commit(values{"before": spilling})
	e.commit(values{"lost": spilling})
	e.commit(values{"next": spilling})
	e.commitPadding()
	e.commit(values{"much later": spilling})
	e.commit(values{"in the head": "1"})
	e.stores.set(string(e.Journal.Spans[1].Key(0)), nil)
	e.expectAfterCrash(values{"before": spilling, "lost": "", "next": "", "much later": "", "in the head": ""})
}

func TestSegmentThatASuccessorHasDeletedIsNoLoss(t *testing.T) {
	t.Parallel()
	for _, reads := range []int{0, 2} { // The second deletion comes after the check that both segments exist.
		first := firstExecutor(t)
		segment := first.commitInTwoSegments()
		deposed := first.successor()
		deposed.successor()
		deposed.stores.before = func(*kv.Op) error {
			if reads == 0 {
				deposed.stores.set(segment, nil)
			}
			reads--
			return nil
		}
		if err := deposed.takeOver(); !errors.Is(err, ErrDeposed) {
			t.Errorf("the deposed executor's takeover returns %v, want ErrDeposed", err)
		}
		deposed.expectLossLogged(false)
	}
}
