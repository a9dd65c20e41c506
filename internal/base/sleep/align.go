package sleep

import "time"

// Waking an idle process costs far more CPU time than most periodic checks do. So periodic tasks end their waits at
// multiples of one of these steps, and together wake the process at most twelve times a second.
const (
	fineStep   = 100 * time.Millisecond
	coarseStep = 250 * time.Millisecond
)

// Aligned returns the wait from now until the next run of a periodic task. It shortens the interval by less than
// 250 ms, so that the task wakes together with others. The result is never longer than the interval, even if the wall
// clock jumps. An interval that is no multiple of 100 or 250 ms is returned unchanged.
func Aligned(interval time.Duration) time.Duration {
	for _, step := range [...]time.Duration{fineStep, coarseStep} {
		if interval > 0 && interval%step == 0 {
			now := time.Now()
			return interval - now.Sub(now.Truncate(step))
		}
	}
	return interval
}
