package hangup

import (
	"context"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

func TestHangUpNeedsASignalNearTheLossOfTheTerminal(t *testing.T) {
	t.Parallel()
	const lostAt = time.Minute
	for name, c := range map[string]struct {
		noTerminal bool
		signals    []time.Duration
		want       bool
		ignored    int
	}{
		"signal after the loss":     {signals: []time.Duration{lostAt + time.Second}, want: true},
		"signal before the loss":    {signals: []time.Duration{lostAt - time.Second}, want: true},
		"log rotation, then closed": {signals: []time.Duration{time.Second, lostAt}, want: true, ignored: 1},
		"disowned":                  {},
		"disowned, log rotation":    {signals: []time.Duration{lostAt - 3*time.Second, lostAt + 3*time.Second}, ignored: 2},
		"daemon":                    {noTerminal: true, signals: []time.Duration{0}, ignored: 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			w := &Watcher{signals: make(chan os.Signal, 1)}
			if !c.noTerminal {
				w.isLost = func() bool { return time.Since(began) >= lostAt }
			}
			for _, at := range c.signals {
				time.AfterFunc(at, func() { w.signals <- syscall.SIGHUP })
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
			defer cancel()
			ignored := 0
			got := w.Wait(ctx.Done(), func() { ignored++ })
			if got != c.want || ignored != c.ignored {
				t.Errorf("%s: hang-up %t after %d ignored signals, want %t after %d", name, got, ignored, c.want, c.ignored)
			}
		})
	}
}
