package keyspace

import (
	"testing"
)

func TestExecutorPausesOnceItsPullsHaveEnded(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		from          PauseState
		open, pulling bool
		want          PauseState
	}{
		{Running, false, true, Running},
		{Running, true, true, Pausing},
		{Running, true, false, Paused},
		{Pausing, true, true, Pausing},
		{Pausing, true, false, Paused},
		{Pausing, false, true, Running},
		{Paused, true, true, Paused},
		{Paused, false, false, Running},
	} {
		if got := c.from.Next(c.open, c.pulling); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}
