// Package sleep has the waits of retry and background loops. All of them end when a context is done.
package sleep

import (
	"context"
	"iter"
	"time"
)

// For sleeps for d, and returns false if ctx is done first.
func For(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

// BeforeRetry sleeps for d, and returns false if ctx is done first. It returns false at once if ctx's deadline
// would pass during the wait.
func BeforeRetry(ctx context.Context, d time.Duration) bool {
	if deadline, ok := ctx.Deadline(); ok && time.Until(deadline) <= d {
		return false
	}
	return For(ctx, d)
}

// Ticks yields the time once in each interval until ctx is done. The ticks are [Aligned], so the first may come early.
func Ticks(ctx context.Context, interval time.Duration) iter.Seq[time.Time] {
	return func(yield func(time.Time) bool) {
		timer := time.NewTimer(Aligned(interval))
		defer timer.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case now := <-timer.C:
				timer.Reset(Aligned(interval))
				if !yield(now) {
					return
				}
			}
		}
	}
}

// Wake signals a loop that waits on c, unless a signal is already pending. It never blocks.
func Wake(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
