package kv

import (
	"testing"
	"time"
)

// Flush times, GC thresholds and promise floors can have any counter, and new versions must exceed them.
func TestBeginSkipsTheWholeMillisecond(t *testing.T) {
	t.Parallel()
	for _, ms := range []int64{2000, 2001} {
		c := NewClock(func() time.Time { return time.UnixMilli(1000) })
		c.Begin(ms)
		got, err := c.Next(1)
		if want := Reading(ms + 1); err != nil || got != want {
			t.Errorf("after Begin(%d), Next returned %#x, %v; want %#x", ms, got, err, want)
		}
	}
}
