package txn

import (
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/base/work"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
)

const (
	// heartbeat is how often an origin with blocked requests checks that the executor still has them.
	heartbeat = 250 * time.Millisecond
	// slowAfter is how long a request that can block may take before its node watches its caller. The
	// executor asks about the callers of older requests before it commits for them.
	slowAfter = 50 * time.Millisecond
	// A frame is full at this many requests or bytes.
	frameRequests, frameBytes = 1024, 1 << 20
)

// origin sends the requests of a node's clients to one journal's executor, and sends them again until it has
// their results. The journal keeps a committed result until the origin acknowledges it.
type origin struct {
	l       *Layer
	at      *endpoint
	session uint64
	wake    chan struct{}
	route   route          // of the goroutine in run
	waiting sync.WaitGroup // downloads, for memory

	mu             *sync.Mutex // guards what follows, and the calls; a node's origins share it, because calls move between them
	lastID, frames uint64
	token          uint64
	calls          map[uint64]*call // without a final result
	downloads      map[uint64]*call // those with a download
	stopped        map[uint64]bool  // those that are stopping
	queue          []*call          // to send, in order
	postponed      []*call          // to send with the next heartbeat
	acks, cancels  []uint64
	frees          bool     // an acknowledgement frees memory at the executor
	abandoned      []uint64 // cancelled in every frame until one is answered
	linger         linger   // for the callers that the last reply has answered
	gathering      bool     // the sender waits for them
	contact        contact
	resending      bool      // no executor has taken a frame since resendAll
	lastErr        error     // of the last frame
	exchanged      time.Time // when that ended
	closed         bool
}

func newOrigin(at *endpoint, mu *sync.Mutex) *origin {
	return &origin{
		l: at.l, at: at, mu: mu, session: rand.Uint64(), wake: make(chan struct{}, 1),
		calls: map[uint64]*call{}, downloads: map[uint64]*call{}, stopped: map[uint64]bool{},
	}
}

var errStopped = errors.New("the node is shutting down")

func (o *origin) signal() {
	select {
	case o.wake <- struct{}{}:
	default:
	}
}

func (o *origin) enqueue(ctx context.Context, req *Request) (*call, error) {
	c := &call{wireRequest: wireRequest{program: req.Program, args: req.Args, group: req.Group, watched: req.Waiter != nil, extensible: req.Extensible}, events: make(chan result, 2)}
	c.deadline, _ = ctx.Deadline()
	if h := work.HolderOf(ctx); h != nil {
		if c.brief, c.maxReply = h.Brief, h.MaxReply; h.Queued != nil {
			h.Queued()
		}
	}
	for _, arg := range req.Args {
		c.size += len(arg) + 2
	}
	if err := o.l.checkArgs(ctx, c.size); err != nil {
		return nil, err
	}
	if kv.Late(ctx) {
		return nil, peer.Late(o.l.node.Name())
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.closed {
		return nil, notApplied(errStopped)
	}
	o.add(c)
	return c, nil
}

// add queues a call under a new ID. The caller holds mu.
func (o *origin) add(c *call) {
	o.lastID++
	c.origin, c.id, c.sends = o, o.lastID, 0
	o.calls[c.id], o.queue = c, append(o.queue, c)
	if !o.gathering || len(o.queue) >= o.linger.expected {
		o.signal()
	}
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
		if due && o.idle() { // a node has an origin for each journal, and their timers would add up
			select {
			case <-ctx.Done():
			case <-o.wake:
			}
			tick.Reset(heartbeat)
		}
		for ctx.Err() == nil && o.exchange(ctx, due) {
			due = false
		}
	}
	defer o.waiting.Wait()
	o.mu.Lock()
	defer o.mu.Unlock()
	o.closed = true
	for _, c := range o.calls {
		o.fail(c, errStopped)
	}
}

// idle reports whether there is nothing to send, even with a heartbeat.
func (o *origin) idle() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return len(o.calls)+len(o.acks)+len(o.cancels)+len(o.abandoned) == 0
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
		message = f.encode(o.at.prefix) // a caller that gives up may reuse its arguments
	}
	o.mu.Unlock()
	if f == nil {
		return false
	}
	began := time.Now()
	sending, cancel := context.WithDeadline(ctx, deadline)
	r, err := o.route.send(sending, o.at, message)
	cancel()

	o.mu.Lock()
	o.lastErr, o.exchanged = err, time.Now()
	if unexecuted(err) || err == nil && r.ignored {
		noSpace := errors.Is(err, kv.ErrFull) && o.route.failures >= fullAttempts
		for i, c := range sent {
			if o.calls[f.requests[i].id] != c { // it has moved or been postponed meanwhile
				continue
			}
			c.sends--
			if noSpace && c.sends == 0 {
				o.fail(c, err)
			}
		}
	}
	switch {
	case err != nil:
		o.resendAll()
	case r.ignored, r.token != o.token:
		o.token = r.token
		o.failDoubtful(o.exchanged)
		o.resendAll()
	default:
		o.abandoned, o.resending = o.abandoned[abandoned:], false
		o.contact.frameAccepted(began, !r.more)
		waiting := len(o.calls)
		o.receive(r)
		o.linger.start(len(o.queue)+waiting-len(o.calls), time.Since(began))
	}
	o.mu.Unlock()
	if err != nil {
		sleep.For(ctx, o.route.backOff())
	}
	return err != nil || !r.more || o.exchange(ctx, true)
}

// nextFrame returns the frame to send, or nil, with its calls and its deadline. The caller holds mu.
func (o *origin) nextFrame(heartbeatDue bool) (f *frame, sent []*call, deadline time.Time) {
	now := time.Now()
	if o.resending && o.mustCheckSession(now) {
		f = o.newFrame(now)
		return f, nil, now.Add(f.timeout())
	}
	if heartbeatDue {
		o.queue, o.postponed = append(o.queue, o.postponed...), nil
	}
	parts := o.wantedParts()
	if len(o.queue)+len(o.cancels)+len(o.abandoned)+len(parts) == 0 && !o.frees && (!heartbeatDue || len(o.calls)+len(o.acks) == 0) {
		return nil, nil, now
	}
	f = o.newFrame(now)
	f.acks = o.acks
	f.cancels = append(o.cancels, f.cancels...)
	f.parts = parts
	o.acks, o.cancels, o.frees = nil, nil, false
	taken := 0
	for size := 0; taken < len(o.queue) && size < frameBytes && len(sent) < frameRequests; taken++ {
		c := o.queue[taken]
		if o.calls[c.id] != c || o.stopped[c.id] {
			continue
		}
		if c.left = c.deadline.Sub(now); c.blocked {
			c.left = timelimit.Of(requestTimeout)
		}
		o.noteSent(c, now)
		f.requests, sent, size = append(f.requests, c.wireRequest), append(sent, c), size+c.size
	}
	o.queue = slices.Delete(o.queue, 0, taken)
	return f, sent, now.Add(f.timeout())
}

// newFrame returns a frame that only cancels the abandoned calls. The caller holds mu, and sends it.
func (o *origin) newFrame(now time.Time) *frame {
	o.frames++
	o.contact.offer(now)
	return &frame{
		session: o.session, member: o.l.node.Name(), token: o.token, number: o.frames,
		cancels: slices.Clone(o.abandoned), capacity: o.l.cfg.Memory.Capacity(),
	}
}

// resendAll queues all calls again. The caller holds mu.
func (o *origin) resendAll() {
	o.queue, o.postponed, o.cancels, o.resending = o.queue[:0], nil, nil, true
	for _, id := range slices.Sorted(maps.Keys(o.calls)) {
		c := o.calls[id]
		if o.endDownload(c); o.stopped[id] { // another executor may give another answer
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
		c := o.calls[result.id]
		if c != nil && result.times != (work.Times{}) {
			c.times = result.times
		}
		if c != nil {
			c.registered = result.status == statusBlocked && c.download == nil
		}
		switch {
		case c == nil && result.status == statusBlocked:
			o.cancels = append(o.cancels, result.id)
		case c == nil:
			o.acks, o.frees = append(o.acks, result.id), o.frees || result.status == statusPart
		case result.status == statusPart:
			o.receivePart(c, &result)
		case result.status == statusMoved:
			o.move(c, Decode(result.data))
		case c.blocked && result.status.transient():
			o.postpone(c)
		case result.status != statusBlocked:
			o.finish(c, result)
		case !c.blocked:
			d := Decode(result.data)
			c.blocked, c.ticket, c.args, c.moves = true, d.Uint(), d.List(), 0
			c.events <- result
		default:
			c.moves = 0
		}
	}
}

// postpone keeps a waiter that a new executor could not register. It becomes a new request with the same
// ticket, unless its caller has stopped waiting. The caller holds mu.
func (o *origin) postpone(c *call) {
	if o.withdraw(c) {
		o.lastID++
		c.id, c.sends = o.lastID, 0
		o.calls[c.id], o.postponed = c, append(o.postponed, c)
	}
}

// withdraw acknowledges a result that has changed nothing, and reports whether its call should be sent again.
// The caller holds mu.
func (o *origin) withdraw(c *call) bool {
	if o.stopped[c.id] {
		c.err = ErrUnblocked
		o.finish(c, result{})
		return false
	}
	o.acks = append(o.acks, c.id)
	o.endDownload(c)
	delete(o.calls, c.id)
	return true
}

// move sends a call to the journal that its result names. The caller holds mu.
func (o *origin) move(c *call, d *Decoder) {
	to, spans := d.journal(), d.Bool()
	if !o.withdraw(c) {
		return
	}
	if d.More() {
		c.ticket, c.args = d.Uint(), d.List()
	}
	if to == 0 && c.group != 0 {
		o.l.homes.away.add(c.group, o.l.node.Now(), o.l.awayFor())
	}
	if c.moves++; spans || c.moves >= maxMoves {
		to, c.group = 0, 0
	}
	o.l.stats.moves.Add(1)
	next := o.l.endpoints.of(to).origin
	if next.add(c); next.closed {
		next.fail(c, errStopped)
	}
}

// deliver takes results that the executor has sent unasked.
func (o *origin) deliver(session uint64, r *reply) presence {
	o.mu.Lock()
	defer o.mu.Unlock()
	if session != o.session || r.token != o.token {
		return presence{}
	}
	o.contact.probeAnswered(time.Now())
	if o.receive(r); len(o.calls) == 0 && len(r.results) > 0 {
		o.signal() // it may be idle, and has something to acknowledge
	}
	// Release 85f0f7e does not read the list, and may be about to serve an abandoned call.
	return presence{!o.closed && len(o.abandoned) == 0, append(slices.Collect(maps.Keys(o.stopped)), o.abandoned...)}
}
