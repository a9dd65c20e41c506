//go:build unix

package supervise

import (
	"slices"
	"syscall"
	"testing"
	"time"
)

func TestRelayPassesOnWhatTheSupervisorHasNotGot(t *testing.T) {
	t.Parallel()
	received := time.Now()
	both := []delivery{{signal: syscall.SIGUSR1}, {signal: syscall.SIGTERM}}
	for name, c := range map[string]struct {
		supervised time.Time // SIGTERM
		want       []delivery
	}{
		"never":        {time.Time{}, both},
		"long before":  {received.Add(-2 * spread), both},
		"just before":  {received.Add(-spread / 2), both[:1]},
		"just after":   {received.Add(spread / 2), both[:1]},
		"at the limit": {received.Add(spread), both[:1]},
	} {
		r := newRelay()
		r.held = []arrival{{syscall.SIGUSR1, received}, {syscall.SIGTERM, received}}
		r.supervised[syscall.SIGTERM] = c.supervised
		if early := r.due(received.Add(spread / 2)); early != nil {
			t.Errorf("%s: passed on %v too early", name, early)
		}
		if got := r.due(received.Add(spread)); !slices.Equal(got, c.want) {
			t.Errorf("%s: passed on %v, want %v", name, got, c.want)
		}
		if again := r.due(received.Add(2 * spread)); again != nil {
			t.Errorf("%s: passed on %v again", name, again)
		}
	}
}
