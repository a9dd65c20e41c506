package sleep

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestTicksShareWakeUpsAndAreNeverLate(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const seconds = 10
		ctx, cancel := context.WithTimeout(t.Context(), seconds*time.Second)
		defer cancel()
		var mu sync.Mutex
		wakeUps := map[int64]bool{}
		var loops sync.WaitGroup
		for _, ms := range []int{100, 100, 200, 250, 250, 500, 750, 1000} {
			time.Sleep(7 * time.Millisecond)
			interval := time.Duration(ms) * time.Millisecond
			loops.Go(func() {
				began := time.Now()
				last := began
				for now := range Ticks(ctx, interval) {
					gap := now.Sub(last)
					if gap > interval || gap < interval && last.After(began) {
						t.Errorf("a tick every %v came after %v", interval, gap)
					}
					last = now
					mu.Lock()
					wakeUps[now.UnixNano()] = true
					mu.Unlock()
					time.Sleep(interval / 2)
				}
			})
		}
		loops.Wait()
		if len(wakeUps) > 12*seconds {
			t.Errorf("%d wake-ups in %d s, want at most 12 a second", len(wakeUps), seconds)
		}
	})
}

func TestAlignedKeepsOtherIntervals(t *testing.T) {
	t.Parallel()
	for _, interval := range []time.Duration{0, time.Millisecond, 130 * time.Millisecond} {
		if got := Aligned(interval); got != interval {
			t.Errorf("Aligned(%v) = %v", interval, got)
		}
	}
}
