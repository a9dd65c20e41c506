// Package timelimit computes the time limits of requests: for large transfers, for work that reports its progress, for
// requests that are served together, and in tests.
//
// [Relax] lets a test binary raise the time limits that only a slow machine would exceed, such as
// request timeouts and the time allowed to a script. Outside tests it changes nothing.
//
// Pass a limit through [Of] if its expiry fails a request. That excludes intervals, pauses between retries, and limits
// whose expiry only selects another way to the same result.
//
// Relax is global because a request passes the limits of many packages, and many tests start their nodes
// through exported constructors or the command line, which must not offer it.
package timelimit

import "time"

// margin is how much Relax adds to each limit.
const margin = 2 * time.Minute

// relaxedAt is when Relax was called, or zero.
var relaxedAt time.Time

// Relax adds two minutes to all limits on the real clock. Limits on the fake clock of testing/synctest stay
// as they are, so tests of the limits themselves belong there. Call it from TestMain, before any test runs.
func Relax() { relaxedAt = time.Now() }

// Of returns the limit to apply in place of d. It is d unless [Relax] was called.
func Of(d time.Duration) time.Duration {
	if relaxedAt.IsZero() {
		return d
	}
	isFakeClock := time.Now().Before(relaxedAt) // the clock of a synctest bubble starts in the year 2000
	if isFakeClock {
		return d
	}
	return d + margin
}
