// Package taskreport selects the failures of background tasks that a node reports to the other members.
package taskreport

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/task"
	"github.com/thunderdb/thunderdb/internal/vocab/damage"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
)

// Report lists the tasks of one node that keep failing.
type Report struct {
	Failing []Failure `json:"failing"`
}

// Failure describes a task that keeps failing.
type Failure struct {
	Task  string        `json:"task"`
	For   time.Duration `json:"for"`
	Error string        `json:"error"`
	// Minor means that the failure leaves the cluster's state OK.
	Minor bool `json:"minor,omitempty"`
	// Symptom means that the error is the usual effect of a fault that has its own health rule.
	Symptom bool `json:"symptom,omitempty"`
}

// symptoms are the effects of members that are down or slow, of skewed clocks, and of full, stalled or damaged stores.
var symptoms = []error{
	peer.ErrUnavailable, peer.ErrNotSent, peer.ErrOverloaded, peer.ErrStale, peer.ErrClock, context.DeadlineExceeded,
	kv.ErrFull, kv.ErrUnavailable, damage.ErrPartition,
}

// isMinor reports whether a failure leaves the state OK. Full stores and slow members have their own rules, and
// housekeeping can time out for minutes on a large or busy cluster that is sound.
func isMinor(f task.Failure) bool {
	late := errors.Is(f.Err, context.DeadlineExceeded) || errors.Is(f.Err, peer.ErrOverloaded)
	merelySlow := late && !errors.Is(f.Err, kv.ErrUnavailable)
	return f.Impact == task.Warns || merelySlow || errors.Is(f.Err, kv.ErrFull)
}

// New returns the report of the failures that persist, or nil if there is none. disrupted is when the node last saw
// a fault such as a member that is down. A symptom must persist after that time, so that it is not reported between
// the end of its cause and the task's next attempt.
func New(failures []task.Failure, disrupted, now time.Time) *Report {
	var failing []Failure
	for _, f := range failures {
		symptom := slices.ContainsFunc(symptoms, func(known error) bool { return errors.Is(f.Err, known) })
		explained := symptom && f.Last.Sub(disrupted) < task.Grace
		if !f.Persistent() || explained || f.Impact == task.HasOwnRule {
			continue
		}
		failing = append(failing, Failure{
			Task: f.Task, For: now.Sub(f.Since), Error: Redact(f.Err.Error()), Symptom: symptom,
			Minor: isMinor(f),
		})
	}
	if failing == nil {
		return nil
	}
	return &Report{Failing: failing}
}
