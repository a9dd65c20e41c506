package progress

import (
	"testing"
	"time"
)

func TestEstimateFollowsRecentRate(t *testing.T) {
	t.Parallel()
	type phase struct{ seconds, rate int }
	for name, c := range map[string]struct {
		initial int
		phases  []phase
		want    string
	}{
		"just started":      {0, []phase{{1, 100}}, "1%"},
		"steady":            {0, []phase{{290, 10}}, "29%, about 12 minutes left"},
		"resumed":           {5000, []phase{{10, 100}}, "60%, about 40 seconds left"},
		"throttled":         {0, []phase{{50, 100}, {200, 1}}, "52%, about 80 minutes left"},
		"stalled":           {0, []phase{{50, 100}, {100, 0}}, "50%"},
		"started again":     {5000, []phase{{1, -5000}, {10, 100}}, "10%, about 90 seconds left"},
		"more than planned": {0, []phase{{110, 100}}, "100%"},
	} {
		const total = 10000
		var e Estimator
		now := time.Unix(1e9, 0)
		done := c.initial
		got := e.Observe(now, float64(done), total)
		for _, p := range c.phases {
			for range p.seconds {
				now = now.Add(time.Second)
				done += p.rate
				got = e.Observe(now, float64(done), total)
			}
		}
		if got.String() != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestRounded(t *testing.T) {
	t.Parallel()
	for d, want := range map[time.Duration]string{
		time.Millisecond:  "1 second",
		100 * time.Minute: "100 minutes",
		290 * time.Minute: "5 hours",
		100 * time.Hour:   "4 days",
	} {
		if got := Rounded(d); got != want {
			t.Errorf("Rounded(%v) = %q, want %q", d, got, want)
		}
	}
}
