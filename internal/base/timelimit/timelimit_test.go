package timelimit

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestRelaxRaisesLimitsOnlyOnTheRealClock(t *testing.T) {
	if got := Of(time.Second); got != time.Second {
		t.Errorf("before Relax: got %v, want 1s", got)
	}
	Relax()
	t.Cleanup(func() { relaxedAt = time.Time{} })
	if got, want := Of(time.Second), time.Second+margin; got != want {
		t.Errorf("after Relax: got %v, want %v", got, want)
	}
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(365 * 24 * time.Hour)
		if got := Of(time.Second); got != time.Second {
			t.Errorf("on the fake clock: got %v, want 1s", got)
		}
	})
}
