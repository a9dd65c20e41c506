package slowness

import (
	"testing"
	"time"
)

func TestSeriesCountsABurstOnceAndForgetsIt(t *testing.T) {
	t.Parallel()
	var s Series
	began := time.Unix(1000, 0)
	s.Add(began, 100*ms, true)
	s.Add(began.Add(200*ms), 290*ms, true)
	s.Add(began.Add(400*ms), 0, false)
	s.Add(began.Add(5*time.Second), 10*ms, false)
	if got, want := s.Summary(began.Add(Window)), (Summary{Mean: (130 + 10) * ms / 2, LateSeconds: 1}); got != want {
		t.Errorf("within the window: got %+v, want %+v", got, want)
	}
	if got, want := s.Summary(began.Add(Window+time.Second)), (Summary{Mean: 10 * ms}); got != want {
		t.Errorf("after it: got %+v, want %+v", got, want)
	}
}

func TestBaselineAcceptsALastingLatencyAsDistance(t *testing.T) {
	t.Parallel()
	var b Baseline
	for _, step := range []struct{ at, roundTrip, want time.Duration }{
		{0, 300 * ms, 0}, // This one includes the handshake.
		{time.Second, 50 * ms, 0},
		{2 * time.Second, 90 * ms, 0},
		{3 * time.Second, 250 * ms, 150 * ms},
		{baselinePeriod, 250 * ms, 150 * ms},
		{2 * baselinePeriod, 250 * ms, 0},
	} {
		if got := b.Delay(time.Unix(1000, 0).Add(step.at), step.roundTrip); got != step.want {
			t.Errorf("at %v: got %v, want %v", step.at, got, step.want)
		}
	}
}
