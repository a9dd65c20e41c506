package supervise

import (
	"testing"
	"time"
)

func TestCountdownNeverGoesBack(t *testing.T) {
	t.Parallel()
	began := time.Now()
	at := func(seconds time.Duration) time.Time { return began.Add(seconds * time.Second) }
	expect := func(c *countdown, seconds time.Duration, want phase) {
		t.Helper()
		if got := c.advance(at(seconds)); got != want {
			t.Errorf("phase %d after %d s, want %d", got, seconds, want)
		}
	}

	extended := &countdown{deadline: at(10), grace: 2 * time.Second}
	expect(extended, 7, running)
	extended.extend(at(20))
	expect(extended, 17, running)
	expect(extended, 18, terminating)
	extended.extend(at(30))
	extended.stop(at(19))
	expect(extended, 19, terminating)
	expect(extended, 20, killing)

	stopped := &countdown{deadline: at(10), grace: 2 * time.Second}
	stopped.stop(at(1))
	stopped.extend(at(20))
	expect(stopped, 2, terminating)
	expect(stopped, 3, killing)

	paused := &countdown{deadline: at(10), grace: 2 * time.Second}
	expect(paused, 60, killing)
}
