package peer

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestRoutineProbesDoNotKeepStepWithPeriodicPauses(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const trials, rounds = 1000, 6
		for period := 200 * time.Millisecond; period <= suspectAfter; period += 50 * time.Millisecond {
			running := period / 3
			missed := 0
			for range trials {
				p := prober{d: &Directory{}}
				resumed := time.Now().Add(-running / 2)
				sawPause := false
				for range rounds {
					p.awaitRound(t.Context())
					sawPause = sawPause || time.Since(resumed)%period > running
				}
				if !sawPause {
					missed++
				}
			}
			if missed > trials/25 {
				t.Errorf("with a period of %v, %d of %d trials missed every pause", period, missed, trials)
			}
		}
	})
}
