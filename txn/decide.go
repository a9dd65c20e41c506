package txn

import (
	"errors"

	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn/format"
)

// This file says how a run can end, and what follows for its request. It has no side effects.

// These errors end a run without failing its request. Other files only raise them, and ask endingOf about them.
var (
	errMissed   = errors.New("not cached")
	errLong     = errors.New("too long for a batch")
	errLocked   = errors.New("a key is locked")
	errArriving = errors.New("a key is arriving from another journal")
	errConflict = format.Classify("other clients kept changing its keys while the transaction ran; nothing was changed", kv.ErrConflict)
)

// ending is how a run has ended.
type ending uint8

const (
	// endDone means that the program has returned an answer.
	endDone ending = iota
	// endBlocked means that the program has called [Tx.Block].
	endBlocked
	// endMissed means that the run needs a key or a page that is not cached.
	endMissed
	// endLong means that the run needs more time or memory than a batch allows.
	endLong
	// endLocked means that the run writes a key that a background run has locked, or uses one that it has frozen.
	// It also means that another client has priority on a key.
	endLocked
	// endArriving means that the run uses a key or a tree that the executor is pulling.
	endArriving
	// endForeign means that the run uses a key or a tree of another journal.
	endForeign
	// endConflict means that what a background run has read has changed.
	endConflict
	// endUnavailable means that the run has failed for a reason that may pass.
	endUnavailable
	// endFailed means that it has failed for any other reason.
	endFailed
)

// isFinal reports whether what a run has read may decide its request.
func (e ending) isFinal() bool { return e == endDone || e == endBlocked || e == endFailed }

// endingOf returns the ending of a run that has an error, or endDone for nil.
func endingOf(err error) ending {
	switch {
	case err == nil:
		return endDone
	case errors.Is(err, errMissed):
		return endMissed
	case errors.Is(err, errLong):
		return endLong
	case errors.Is(err, errLocked):
		return endLocked
	case errors.Is(err, errArriving):
		return endArriving
	case errors.Is(err, errConflict):
		return endConflict
	case foreignItemOf(err) != nil:
		return endForeign
	}
	if status, _ := format.EncodeError(err); status.Transient() {
		return endUnavailable
	}
	return endFailed
}

// ending returns how the run has ended, or would end now.
func (tx *Tx) ending() ending {
	if tx.err == nil && tx.block != nil {
		return endBlocked
	}
	return endingOf(tx.err)
}

// action is what a batch does with a request after a run.
type action uint8

const (
	// actCommit makes the run's writes and its answer part of the attempt.
	actCommit action = iota
	// actBlock makes the run's writes part of the attempt, and the request a waiter.
	actBlock
	// actFail gives the request an error as its result.
	actFail
	// actMove gives the request a result that sends it to another journal.
	actMove
	// actFetch runs the request again after a shared fetch.
	actFetch
	// actDetach starts the request again in the background.
	actDetach
	// actPull asks another journal for a handoff. The request then waits like any other whose key is arriving.
	actPull
	// actPark makes the request wait until a lock is released or a pull has ended.
	actPark
	// actKeepWaiting leaves a waiter where it is.
	actKeepWaiting
)

// maxPulls is how many handoffs a request may cause at a journal other than 0.
const maxPulls = 16

// situation is all that the action depends on.
type situation struct {
	ending ending
	// err is the run's error.
	err error
	// waits is set if the request is a waiter already, and brief if its caller would rather fail than wait long.
	waits, brief bool
	// foreign is set for endForeign.
	foreign foreignSituation
}

// foreignSituation describes a run that has met an item of another journal.
type foreignSituation struct {
	journal, holder claim.Journal
	// group is that of the run's keys, or 0 if they are in several.
	group Group
	// pulls counts the handoffs that the request has caused.
	pulls int
	// pausing is set if the executor must not start a pull.
	pausing bool
	// steady is set if the group's requests have come here recently, and journal 0 has not refused to release it.
	steady bool
}

// decision is an action, with the error for the request's result if that is actFail or actMove.
type decision struct {
	action action
	err    error
}

// decide returns what becomes of a request after a run in a batch.
func decide(s situation) decision {
	switch s.ending {
	case endDone:
		return decision{action: actCommit}
	case endMissed:
		return decision{action: actFetch}
	case endForeign:
		return decideForeign(s.foreign)
	case endConflict, endFailed:
		return decision{action: actFail, err: s.err}
	case endLong:
		if !s.brief {
			return decision{action: actDetach}
		}
	}

	// The request cannot proceed at the moment. That is what a waiter expects.
	if s.waits {
		return decision{action: actKeepWaiting}
	}
	switch s.ending {
	case endBlocked:
		return decision{action: actBlock}
	case endLocked, endArriving:
		return decision{action: actPark}
	case endLong:
		return decision{action: actFail, err: work.ErrBusy}
	}
	return decision{action: actFail, err: s.err}
}

// decideForeign chooses between moving the request to the item, and the item to the request. Journal 0 runs the
// requests on several groups, and gets whatever they need. Other journals pull only their own groups.
func decideForeign(s foreignSituation) decision {
	switch {
	case s.journal == 0 && s.group == 0:
		return decision{action: actPull}
	case s.journal == 0:
		return decision{action: actMove, err: format.MovedError{To: s.holder}}
	case s.group == 0, s.pausing, s.pulls >= maxPulls:
		return decision{action: actMove, err: format.ErrSpans}
	case s.holder == 0 && !s.steady: // only a group in steady use is worth a handoff
		return decision{action: actMove, err: format.MovedError{To: 0}}
	}
	return decision{action: actPull}
}
