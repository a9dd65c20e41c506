package timelimit

import "time"

// Left returns how long it is from now until a deadline, by the monotonic clock or the wall clock, whichever says less.
// The monotonic clock can stop while the machine is suspended, and the wall clock can be set back.
func Left(now, deadline time.Time) time.Duration {
	monotonic := deadline.Sub(now)
	wall := deadline.Round(0).Sub(now.Round(0))
	return min(monotonic, wall)
}
