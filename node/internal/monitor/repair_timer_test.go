package monitor

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/node/internal/antientropy"
)

func TestRepairProgressesUntilARoundRepeatsItself(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var timer repairTimer
		for i, step := range []struct {
			share   float64
			stalled time.Duration
		}{{0.1, 0}, {0.5, 0}, {0, time.Minute}, {0.4, 2 * time.Minute}, {0.6, 0}} {
			var stats antientropy.Stats
			stats.Progress.Share = step.share
			if got := timer.sample(true, topologyPosition{}, &stats); got != step.stalled {
				t.Errorf("sample %d: stalled for %v, want %v", i, got, step.stalled)
			}
			time.Sleep(time.Minute)
		}
	})
}
