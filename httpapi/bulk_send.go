package httpapi

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/limits/clientmem"
	"github.com/thunderdb/thunderdb/internal/network/httpconn"
)

const (
	// readPatience is how long a client may read nothing before it counts as stalled.
	readPatience = 5 * time.Second
	// readCheck is the time between checks for that.
	readCheck = 250 * time.Millisecond
)

var errUnread = errors.New("the client does not read the response")

// start sends the lines in the background. stop interrupts that, and must be called before the handler returns.
func (o *outbox) start(conn *httpconn.Conn, memory *clientmem.Memory) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(o.send)
	running.Go(func() { o.watch(ctx, conn, memory) })
	return func() {
		cancel()
		o.mu.Lock()
		o.err = cmp.Or(o.err, errUnread)
		o.limitWrite()
		o.changed.Broadcast()
		o.mu.Unlock()
		running.Wait()
	}
}

// send writes the queued lines until o.err is set. A failed write aborts the load.
func (o *outbox) send() {
	o.mu.Lock()
	defer o.mu.Unlock()
	var text []byte
	for o.err == nil {
		if len(o.queue) == 0 || o.state == deliveryHeld {
			o.changed.Wait()
			continue
		}
		text, o.queue = o.queue, text[:0]
		flush := o.flush
		o.flush = false
		o.writing = true
		o.writes++
		o.limitWrite()
		o.changed.Broadcast()

		o.mu.Unlock()
		_, err := o.w.Write(text)
		if err == nil && flush {
			err = o.controller.Flush()
		}
		o.mu.Lock()

		o.writing = false
		if err != nil && !errors.Is(err, http.ErrNotSupported) {
			o.err = err
			o.cancel()
		}
		o.changed.Broadcast()
	}
}

// limitWrite sets the deadline for writes. There is none while the client may be busy sending, because
// reads have their own. The caller must hold mu.
func (o *outbox) limitWrite() {
	var deadline time.Time
	switch {
	case o.err != nil && o.writing:
		deadline = time.Now()
	case o.err != nil, o.state == deliveryCertain: // After the handler, net/http writes the last chunk.
		deadline = time.Now().Add(o.timeout)
	}
	_ = o.controller.SetWriteDeadline(deadline) // This fails harmlessly if deadlines are not supported, as in tests.
}

// watch switches between deliveryProbing and deliveryStalled until ctx is done. It counts the bytes that the client
// has acknowledged, because a write to a slow client returns only when much of the kernel's buffer is free.
func (o *outbox) watch(ctx context.Context, conn *httpconn.Conn, memory *clientmem.Memory) {
	var idle time.Duration
	var seen, shortages int64
	for range sleep.Ticks(ctx, readCheck) {
		o.mu.Lock()
		idle += readCheck
		if progress := o.writes + conn.Acknowledged(); progress != seen || !o.writing {
			seen = progress
			idle = 0
			shortages = memory.Shortages()
		}
		patience := readPatience
		if memory.Shortages() != shortages { // Read on before the client is disconnected for making no progress.
			patience = clientmem.StallPatience / 2
		}
		if o.state == deliveryProbing || o.state == deliveryStalled {
			o.state = deliveryProbing
			if idle >= patience {
				o.state = deliveryStalled
				o.changed.Broadcast()
			}
		}
		o.mu.Unlock()
	}
}
