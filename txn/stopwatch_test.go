package txn

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestStopwatchCountsOverlappingAndUnfinishedActivitiesOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var s stopwatch
		for _, step := range []struct {
			name string
			do   func()
			want time.Duration
		}{
			{"the first start", s.start, time.Second},
			{"an overlapping start", s.start, 2 * time.Second},
			{"the first stop", s.stop, 3 * time.Second},
			{"the last stop", s.stop, 3 * time.Second},
			{"a new start", s.start, 4 * time.Second},
		} {
			step.do()
			time.Sleep(time.Second)
			if got := s.elapsed(); got != step.want {
				t.Errorf("a second after %s: got %v, want %v", step.name, got, step.want)
			}
		}
	})
}
