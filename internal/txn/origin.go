package txn

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
)

const (
	// heartbeat is how often an origin with blocked requests checks that the executor still has them.
	heartbeat = 250 * time.Millisecond
	// A frame is full at this many requests or bytes.
	frameRequests, frameBytes = 1024, 1 << 20
)

// origin sends the requests of a node's clients to the executor, and sends them again until it has
// their results. The journal keeps a committed result until the origin acknowledges it.
type origin struct {
	l       *Layer
	session uint64
	wake    chan struct{}
	route   route // of the goroutine in run

	mu             sync.Mutex // guards what follows, and the calls
	lastID, frames uint64
	token          uint64
	calls          map[uint64]*call // without a final result
	queue          []*call          // to send, in order
	acks, cancels  []uint64
	abandoned      []uint64  // cancelled in every frame until one is answered
	linger         linger    // for the callers that the last reply has answered
	gathering      bool      // the sender waits for them
	accepted       time.Time // when the last frame that an executor took was sent
	resending      bool      // no executor has taken a frame since resendAll
	lastErr        error     // of the last frame
	closed         bool
}

// call is a request in progress.
type call struct {
	wireRequest
	size      int
	deadline  time.Time
	firstSent time.Time
	// sends counts the frames that may have brought it to an executor.
	sends             int
	blocked, stopping bool
	events            chan result // at most statusBlocked and then a final result
	err               error       // replaces the final result
}

func newOrigin(l *Layer) *origin {
	return &origin{l: l, session: rand.Uint64(), wake: make(chan struct{}, 1), calls: map[uint64]*call{}}
}

var errStopped = errors.New("the node is shutting down")

func (o *origin) signal() {
	select {
	case o.wake <- struct{}{}:
	default:
	}
}

// wait returns the answer of a call. blocked is Request.Wait.
func (o *origin) wait(ctx context.Context, c *call, blocked func() <-chan struct{}) ([]byte, error) {
	var r result
	select {
	case r = <-c.events:
	case <-ctx.Done():
		r = o.abandon(c, ctx.Err())
	}
	if r.status == statusBlocked {
		r = o.await(c, blocked)
	}
	if err := cmp.Or(c.err, errorOf(r.status, r.data)); err != nil {
		return nil, err
	}
	return r.data, nil
}

func (o *origin) enqueue(ctx context.Context, req *Request) (*call, error) {
	c := &call{wireRequest: wireRequest{program: req.Program, args: req.Args}, events: make(chan result, 2)}
	c.deadline, _ = ctx.Deadline()
	for _, arg := range req.Args {
		c.size += len(arg) + 2
	}
	if c.size > MaxRequestBytes {
		return nil, tooLarge("its arguments exceed the limit of %d MiB", MaxRequestBytes>>20)
	}
	if kv.Late(ctx) {
		return nil, peer.Late(o.l.node.Name())
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.closed {
		return nil, notApplied(errStopped)
	}
	o.lastID++
	c.id = o.lastID
	o.calls[c.id], o.queue = c, append(o.queue, c)
	if !o.gathering || len(o.queue) >= o.linger.expected {
		o.signal()
	}
	return c, nil
}

// await returns the result of a blocked call. Only the executor can end the wait, because it may be
// serving the call at that moment.
func (o *origin) await(c *call, wait func() <-chan struct{}) result {
	o.l.stats.blocked.Add(1)
	defer o.l.stats.blocked.Add(-1)
	if wait != nil {
		select {
		case r := <-c.events:
			return r
		case <-wait():
		}
	}
	o.mu.Lock()
	c.stopping, o.cancels = true, append(o.cancels, c.id)
	o.mu.Unlock()
	o.signal()
	select {
	case r := <-c.events:
		return r
	case <-time.After(requestTimeout):
		return o.abandon(c, context.DeadlineExceeded)
	}
}

// abandon returns a call's final result, which is a failure unless one has just arrived.
func (o *origin) abandon(c *call, cause error) result {
	o.mu.Lock()
	if o.calls[c.id] != nil {
		o.fail(c, cause)
	}
	o.mu.Unlock()
	for {
		if r := <-c.events; r.status != statusBlocked {
			return r
		}
	}
}

// fail ends a call without a result. The caller holds mu.
func (o *origin) fail(c *call, cause error) {
	cause = fmt.Errorf("no answer from the transaction executor: %w", cmp.Or(o.lastErr, cause))
	if c.err = notApplied(cause); c.sends > 0 {
		c.err, o.abandoned = uncertain(cause), append(o.abandoned, c.id)
		o.signal()
	}
	delete(o.calls, c.id)
	c.events <- result{}
}

func (o *origin) run(ctx context.Context) {
	tick := time.NewTicker(heartbeat)
	defer tick.Stop()
	for ctx.Err() == nil {
		due := false
		select {
		case <-ctx.Done():
		case <-o.wake:
		case <-tick.C:
			due = true
		}
		for ctx.Err() == nil && o.exchange(ctx, due) {
			due = false
		}
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.closed = true
	for _, c := range o.calls {
		o.fail(c, errStopped)
	}
}

// exchange sends one frame if there is a reason to, and reports whether it did.
func (o *origin) exchange(ctx context.Context, heartbeatDue bool) bool {
	o.gather()
	o.mu.Lock()
	o.gathering = false
	f, sent, deadline := o.nextFrame(heartbeatDue)
	abandoned := len(o.abandoned)
	var message []byte
	if f != nil {
		message = f.encode() // a caller that gives up may reuse its arguments
	}
	o.mu.Unlock()
	if f == nil {
		return false
	}
	began := time.Now()
	sending, cancel := context.WithDeadline(ctx, deadline)
	r, err := o.route.send(sending, o.l, message)
	cancel()

	o.mu.Lock()
	o.lastErr = err
	if errors.Is(err, peer.ErrNotSent) || err == nil && r.ignored {
		for _, c := range sent {
			c.sends--
		}
	}
	switch {
	case err != nil:
		o.resendAll()
	case r.ignored, r.token != o.token:
		o.token = r.token
		o.resendAll()
	default:
		o.abandoned, o.accepted, o.resending = o.abandoned[abandoned:], began, false
		waiting := len(o.calls)
		o.receive(r)
		o.linger.start(len(o.queue)+waiting-len(o.calls), time.Since(began))
	}
	o.mu.Unlock()
	if err != nil {
		pause(ctx, o.route.backOff())
	}
	return err != nil || !r.more || o.exchange(ctx, true)
}

// nextFrame returns the frame to send, or nil, with its calls and its deadline. The caller holds mu.
func (o *origin) nextFrame(heartbeatDue bool) (f *frame, sent []*call, deadline time.Time) {
	now := time.Now()
	if o.resending {
		o.failSilent(now)
	}
	if len(o.queue)+len(o.cancels)+len(o.abandoned) == 0 && (!heartbeatDue || len(o.calls)+len(o.acks) == 0) {
		return nil, nil, now
	}
	o.frames++
	f = &frame{session: o.session, member: o.l.node.Name(), token: o.token, number: o.frames, acks: o.acks, cancels: append(o.cancels, o.abandoned...)}
	o.acks, o.cancels, deadline = nil, nil, now.Add(requestTimeout)
	taken := 0
	for size := 0; taken < len(o.queue) && size < frameBytes && len(sent) < frameRequests; taken++ {
		c := o.queue[taken]
		if o.calls[c.id] == nil || c.stopping {
			continue
		}
		if c.left = c.deadline.Sub(now); c.blocked {
			c.left = requestTimeout
		}
		if c.deadline.After(deadline) {
			deadline = c.deadline
		}
		if c.sends++; c.sends == 1 {
			c.firstSent = now
		}
		f.requests, sent, size = append(f.requests, c.wireRequest), append(sent, c), size+c.size
	}
	o.queue = slices.Delete(o.queue, 0, taken)
	return f, sent, deadline
}

// failSilent ends the calls that the executor may have forgotten, because it drops the results of
// silent sessions. Sending one again could run it twice. The caller holds mu.
func (o *origin) failSilent(now time.Time) {
	if now.Sub(o.accepted) < sessionTimeout/2 {
		return
	}
	for _, c := range o.calls {
		if c.sends > 0 && now.Sub(c.firstSent) >= sessionTimeout/2 {
			o.fail(c, peer.ErrUnavailable)
		}
	}
}

// resendAll queues all calls again. The caller holds mu.
func (o *origin) resendAll() {
	o.queue, o.cancels, o.resending = o.queue[:0], nil, true
	for _, id := range slices.Sorted(maps.Keys(o.calls)) {
		if c := o.calls[id]; c.stopping {
			o.cancels = append(o.cancels, id)
		} else {
			o.queue = append(o.queue, c)
		}
	}
}

// resendWaiters sends the blocked calls again without waiting for a heartbeat. It returns the session,
// or 0 if there are none.
func (o *origin) resendWaiters() uint64 {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, c := range o.calls {
		if c.blocked {
			o.resendAll()
			o.signal()
			return o.session
		}
	}
	return 0
}

// receive passes results to their callers. The caller holds mu.
func (o *origin) receive(r *reply) {
	for _, result := range r.results {
		switch c := o.calls[result.id]; {
		case result.status != statusBlocked:
			if o.acks = append(o.acks, result.id); c != nil {
				delete(o.calls, c.id)
				c.events <- result
			}
		case c == nil:
			o.cancels = append(o.cancels, result.id)
		case !c.blocked:
			d := Decode(result.data)
			c.blocked, c.ticket, c.args = true, d.Uint(), d.List()
			c.events <- result
		}
	}
}

// deliver takes results that the executor has sent unasked, and reports whether it may serve this
// origin's waiters.
func (o *origin) deliver(session uint64, r *reply) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if session != o.session || r.token != o.token {
		return false
	}
	o.receive(r)
	return !o.closed && len(o.abandoned) == 0 // the executor may be about to serve one of those
}
