package bulk

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/kv"
)

const (
	// longPause is how long the process may be suspended before a load assumes that its client has given up.
	longPause  = 10 * time.Second
	pauseCheck = time.Second
)

// pauseDetector notices that the process was suspended during work that has no deadline.
type pauseDetector struct {
	due  atomic.Pointer[time.Time] // when the next heartbeat is overdue
	seen atomic.Bool
}

func newPauseDetector() *pauseDetector {
	d := new(pauseDetector)
	d.beat(time.Now())
	return d
}

func (d *pauseDetector) beat(now time.Time) { d.due.Store(new(now.Add(longPause))) }

// paused reports whether there has been a long pause.
func (d *pauseDetector) paused() bool {
	if kv.Passed(*d.due.Load()) {
		d.seen.Store(true)
	}
	return d.seen.Load()
}

// run sends heartbeats until ctx is cancelled.
func (d *pauseDetector) run(ctx context.Context) {
	for sleep.For(ctx, pauseCheck) {
		now := time.Now() // before the check, or a pause in between would be missed
		if d.paused() {
			return
		}
		d.beat(now)
	}
}
