package e2e

import (
	"os"
	"sync/atomic"
	"time"
)

// loadPause is how long a paced client rests between its requests.
const loadPause = 200 * time.Millisecond

// fullLoad turns pacing off. make soak sets it.
var fullLoad = os.Getenv("E2E_FULL_LOAD") != ""

// pacer slows the clients of a workload while the test waits for something else, such as a restart.
// They run at full speed while it waits for their progress, so a fault that follows such a wait
// still meets requests in flight. The zero value is ready, and is safe for concurrent use.
type pacer struct {
	waiters atomic.Int32
}

// rest is called by each client between its requests.
func (p *pacer) rest() {
	if !fullLoad && p.waiters.Load() == 0 {
		time.Sleep(loadPause)
	}
}

// hurry lets the clients run at full speed until done is called.
func (p *pacer) hurry() (done func()) {
	p.waiters.Add(1)
	return func() { p.waiters.Add(-1) }
}
