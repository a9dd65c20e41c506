package task

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
)

// The default pauses between failed attempts. The longest also bounds how long a failure outlasts its cause.
const (
	firstRetry = time.Second
	maxRetry   = 4 * time.Second
)

// RestFactor is the least ratio of the pause before an early retry to the duration of the failed attempt.
const RestFactor = 4

// Schedule says when a task runs.
type Schedule struct {
	// Every is the time from the start of a successful attempt to the start of the next. It is [sleep.Aligned].
	Every time.Duration
	// Pause is like Every, but counts from the end of the attempt. If both are 0, the task waits for Wake.
	Pause time.Duration
	// Wake, if set, starts the next attempt at once, even during a backoff.
	Wake <-chan struct{}
	// Retry gives the pauses after failed attempts. By default they start at one second, or at the regular interval
	// if that is shorter, and double up to four seconds. After a long attempt they grow, up to the regular
	// interval; see [RestFactor].
	Retry sleep.Backoff
	// NoBackoff keeps the regular interval after a failure. It is for tasks on which availability depends.
	NoBackoff bool
}

// Run calls step at once and then on the schedule, and reports each outcome. It returns when the task ends.
func (t *Task) Run(schedule Schedule, step func(context.Context) error) {
	failures := 0
	for t.life.Err() == nil {
		began := time.Now()
		due := began.Add(sleep.Aligned(schedule.Every))
		err := step(t.life)
		t.Report(err)
		if err == nil || errors.Is(err, ErrSkipped) {
			failures = 0
		} else {
			failures++
		}
		select {
		case <-t.life.Done():
		case <-schedule.Wake:
		case <-schedule.next(began, due, failures):
		}
	}
}

// next returns a channel that receives when the next attempt is due, or nil if only Wake starts it. due is
// the time that Every gives.
func (s Schedule) next(began, due time.Time, failures int) <-chan time.Time {
	switch {
	case failures > 0 && !s.NoBackoff:
		rest := min(RestFactor*time.Since(began), s.interval())
		return time.After(max(s.backoff().Delay(failures-1), rest))
	case s.interval() > 0:
		return time.After(max(sleep.Aligned(s.Pause), time.Until(due)))
	}
	return nil
}

func (s Schedule) interval() time.Duration { return max(s.Every, s.Pause) }

func (s Schedule) backoff() sleep.Backoff {
	first := cmp.Or(s.Retry.First, min(s.interval(), firstRetry), firstRetry)
	return sleep.Backoff{First: first, Max: cmp.Or(s.Retry.Max, max(first, maxRetry))}
}
