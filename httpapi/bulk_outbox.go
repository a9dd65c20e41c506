package httpapi

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"sync"
	"time"
)

// Many clients read the response only after they have sent the whole request. Waiting for them would deadlock, so a
// bulk load waits only while its client is reading, and otherwise counts the errors that do not fit.
//
// nginx stops forwarding a request body as soon as the response starts. So a half-duplex
// import gets no response until its whole body has arrived.

const (
	// maxQueued is the size of the error lines that may wait for a write in progress. streamBytes includes it.
	maxQueued = 32 << 10
	// maxHeld is the number of extra bytes that a half-duplex import may buffer, for either its request body or its
	// delayed error lines.
	maxHeld = 1 << 20
)

// delivery is the state of an outbox, which decides what happens to an error line that does not fit.
type delivery int

const (
	deliveryProbing delivery = iota // It waits, until the client turns out to be stalled.
	deliveryStalled                 // It is omitted, until the client reads again.
	deliveryHeld                    // It is omitted, and nothing is sent before release is called.
	deliveryCertain                 // It waits, until the stream timeout aborts the load.
)

// outbox queues the lines of a bulk load's response. It is safe for concurrent use.
type outbox struct {
	w          http.ResponseWriter
	controller *http.ResponseController
	timeout    time.Duration
	cancel     context.CancelFunc // aborts the load

	mu      sync.Mutex // guards the fields below
	changed sync.Cond
	state   delivery
	queue   []byte
	flush   bool  // the queue has a line that must not stay in net/http's buffer
	writing bool  // a write is in progress
	writes  int64 // the writes that have started
	omitted int   // the errors that did not fit
	err     error // why nothing more is sent
}

func (s *Server) newOutbox(w http.ResponseWriter, cancel context.CancelFunc) *outbox {
	o := &outbox{w: w, controller: http.NewResponseController(w), timeout: s.timeouts.Stream, cancel: cancel}
	o.changed.L = &o.mu
	return o
}

// addError queues the line of a failed record, or omits it.
func (o *outbox) addError(line []byte) {
	o.mu.Lock()
	defer o.mu.Unlock()
	limit := maxQueued
	if o.state == deliveryHeld {
		limit = maxHeld
	}
	if o.await(func() bool { return len(o.queue) == 0 || len(o.queue)+len(line) < limit }) {
		o.push(line)
	} else {
		o.omitted++
	}
}

// addProgress queues a line without waiting, unless it would be stale by the time it is sent.
func (o *outbox) addProgress(line []byte) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.state != deliveryHeld && !o.flush {
		o.flush = true
		o.push(line)
	}
}

// end sends the number of omitted errors and the last line, and waits for that.
func (o *outbox) end(line []byte) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.state == deliveryHeld {
		o.state = deliveryCertain
	}
	if o.omitted > 0 {
		o.push(fmt.Appendf(nil, `{"error":"%d more failed records are not listed; use thunderdb import to see them all"}`, o.omitted))
	}
	o.flush = true
	o.push(line)
	if !o.await(func() bool { return len(o.queue) == 0 && !o.writing }) {
		return cmp.Or(o.err, errUnread)
	}
	return o.err
}

// push appends a line to the queue. The caller must hold mu.
func (o *outbox) push(line []byte) {
	o.queue = append(o.queue, line...)
	o.queue = append(o.queue, '\n')
	o.changed.Broadcast()
}

// await waits for a condition as long as the state allows, and reports whether it holds. The caller must hold mu.
func (o *outbox) await(condition func() bool) bool {
	for !condition() {
		if o.err != nil || o.state == deliveryStalled || o.state == deliveryHeld {
			return false
		}
		o.changed.Wait()
	}
	return true
}

// release says that the whole request has arrived, so that the client has no reason not to read.
func (o *outbox) release() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.state = deliveryCertain
	o.limitWrite()
	o.changed.Broadcast()
}

// started reports whether the response may have begun, so that its status cannot change.
func (o *outbox) started() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	aboutToWrite := len(o.queue) > 0 && o.state != deliveryHeld
	return o.writes > 0 || aboutToWrite
}

// broken returns the error that interrupted the response, or nil.
func (o *outbox) broken() error {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.err
}
