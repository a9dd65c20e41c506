package sleep

import (
	"context"
	"time"
)

// ForSlot takes a place in a semaphore, and returns the function that releases it. After patience, or when ctx is
// done, it returns without one. So it limits concurrency only while the holders make progress.
func ForSlot(ctx context.Context, slots chan struct{}, patience time.Duration) (release func()) {
	release = func() { <-slots }
	select {
	case slots <- struct{}{}: // This saves the timer.
		return release
	default:
	}
	select {
	case slots <- struct{}{}:
		return release
	case <-time.After(patience):
	case <-ctx.Done():
	}
	return func() {}
}
