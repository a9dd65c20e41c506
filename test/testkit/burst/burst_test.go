package burst

import (
	"context"
	"io"
	"testing"
	"testing/synctest"
	"time"
)

func TestGeneratorKeepsItsSchedule(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		latency time.Duration
		err     error
		pool    int
		want    Second
	}{
		"fast":      {want: Second{Started: 20, Completed: 20, Due: 20, Prompt: 20}},
		"slow":      {latency: 1500 * time.Millisecond, want: Second{Started: 20, Completed: 5, Due: 20}},
		"failing":   {latency: time.Second, err: io.EOF, want: Second{Started: 20, Due: 20, FailedAttempts: 80}},
		"full pool": {latency: time.Minute, err: io.EOF, pool: 3, want: Second{Started: 20, Due: 20, FailedAttempts: 12}},
	} {
		synctest.Test(t, func(t *testing.T) {
			attempt := func(context.Context, uint64, time.Duration) error {
				time.Sleep(test.latency)
				return test.err
			}
			g := NewGenerator(Clients{Attempt: attempt, Timeout: time.Second, Pool: test.pool})
			g.Offer(t.Context(), 10, 2)
			if got := Sum(g.Wait().Seconds); got != test.want {
				t.Errorf("%s: got %+v, want %+v", name, got, test.want)
			}
		})
	}
}
