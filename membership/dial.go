package membership

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
)

// maxDials is the maximum number of concurrent dials.
const maxDials = 16

// dialer starts full state exchanges with other nodes. They run concurrently, so an unresponsive node does not
// delay the others.
type dialer struct {
	ml      *memberlist.Memberlist
	net     *transport
	running *sync.WaitGroup
	slots   chan struct{}
	ended   chan struct{} // signaled when a dial finishes

	mu   sync.Mutex // guards busy
	busy map[string]bool
}

// newDialer returns a dialer whose goroutines are counted in running.
func newDialer(ml *memberlist.Memberlist, net *transport, running *sync.WaitGroup) *dialer {
	return &dialer{
		ml:      ml,
		net:     net,
		running: running,
		slots:   make(chan struct{}, maxDials),
		ended:   make(chan struct{}, 1),
		busy:    make(map[string]bool),
	}
}

// dial starts a background state exchange with each address, unless one is already in progress.
func (d *dialer) dial(addrs []string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, addr := range addrs {
		if d.busy[addr] {
			continue
		}
		d.busy[addr] = true
		d.running.Go(func() {
			d.slots <- struct{}{}
			d.net.beacon(addr)
			// Join's result is not useful: it logs its own errors, and counts a connection to this node itself
			// as a success. NotifyMerge sees the real outcome.
			_, _ = d.ml.Join([]string{addr})
			<-d.slots
			d.mu.Lock()
			delete(d.busy, addr)
			d.mu.Unlock()
			sleep.Wake(d.ended)
		})
	}
}

// wait blocks until all dials have finished, limit has passed, or ctx is canceled.
func (d *dialer) wait(ctx context.Context, limit time.Duration) {
	late := time.After(limit)
	for !d.idle() {
		select {
		case <-d.ended:
		case <-late:
			return
		case <-ctx.Done():
			return
		}
	}
}

func (d *dialer) idle() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.busy) == 0
}
