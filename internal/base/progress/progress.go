// Package progress estimates how much of a long job is done and how long the rest will take.
package progress

import (
	"fmt"
	"time"
)

const (
	// minObserved is how long a job is observed before its rate is used.
	minObserved = 2 * time.Second
	// minWindow is the shortest period over which the rate is averaged, once the job is that old.
	minWindow = 30 * time.Second
	// maxLeft is the longest time left that is reported. A slower job counts as stalled.
	maxLeft = 100 * 24 * time.Hour
)

// Estimate is the state of a job.
type Estimate struct {
	// Share is the finished part of the job, from 0 to 1.
	Share float64
	// Left is the time left. It is 0 if the job has just started, has stalled or is finished.
	Left time.Duration
}

// String returns a text such as "40%" or "40%, about 3 minutes left". The percentage is rounded down.
func (e Estimate) String() string {
	const roundingError = 1e-9
	text := fmt.Sprintf("%d%%", int(100*e.Share+roundingError))
	if e.Left <= 0 {
		return text
	}
	return fmt.Sprintf("%s, about %s left", text, Rounded(e.Left))
}

// Rounded formats a duration in one unit, such as "40 seconds", "3 minutes" or "5 hours".
func Rounded(d time.Duration) string {
	const day = 24 * time.Hour
	switch {
	case d < 1500*time.Millisecond:
		return "1 second"
	case d < 2*time.Minute:
		return fmt.Sprintf("%d seconds", d.Round(time.Second)/time.Second)
	case d < 3*time.Hour:
		return fmt.Sprintf("%d minutes", d.Round(time.Minute)/time.Minute)
	case d < 3*day:
		return fmt.Sprintf("%d hours", d.Round(time.Hour)/time.Hour)
	}
	return fmt.Sprintf("%d days", d.Round(day)/day)
}

// Estimator derives the time left from the recent rate of one job. The rate is averaged over about
// the last quarter of the job's age, so it follows a new throttle but not a short pause.
//
// The zero value is ready for a new job. An Estimator is a comparable value, and is not safe for concurrent use.
type Estimator struct {
	started time.Time
	// The rate is measured since older. When newer is a window old, it replaces older.
	older, newer observation
}

type observation struct {
	at    time.Time
	share float64
}

// Observe records that done of total units are finished, and returns the estimate. It can be called at any
// intervals, and total can be revised. The first call only sets the baseline, so make it when the job starts.
func (e *Estimator) Observe(now time.Time, done, total float64) Estimate {
	current := observation{at: now}
	if total > 0 {
		current.share = min(1, max(0, done/total))
	}
	wentBack := current.share < e.older.share || now.Before(e.newer.at)
	if e.started.IsZero() || wentBack {
		*e = Estimator{started: now, older: current, newer: current}
	}
	if window := max(minWindow, now.Sub(e.started)/6); now.Sub(e.newer.at) >= window {
		e.older = e.newer
		e.newer = current
	}
	return Estimate{Share: current.share, Left: timeLeft(e.older, current)}
}

func timeLeft(from, to observation) time.Duration {
	elapsed := to.at.Sub(from.at)
	gained := to.share - from.share
	if elapsed < minObserved || gained <= 0 {
		return 0
	}
	left := float64(elapsed) * (1 - to.share) / gained
	if left > float64(maxLeft) {
		return 0
	}
	return time.Duration(left)
}
