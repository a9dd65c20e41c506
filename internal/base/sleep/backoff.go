package sleep

import (
	"context"
	"iter"
	"time"
)

// Backoff describes pauses that start at First, and double until they reach Max.
type Backoff struct {
	First, Max time.Duration
}

// Delay returns the pause that follows n earlier pauses.
func (b Backoff) Delay(n int) time.Duration {
	delay := b.First
	for ; n > 0 && delay < b.Max; n-- {
		delay *= 2
	}
	return min(delay, b.Max)
}

// Attempts yields 0 at once, even if ctx is done, and then 1, 2 and so on, each after a pause.
// It stops when ctx is done during a pause.
func (b Backoff) Attempts(ctx context.Context) iter.Seq[int] {
	return func(yield func(int) bool) {
		for n := 0; yield(n); n++ {
			if !For(ctx, b.Delay(n)) {
				return
			}
		}
	}
}
