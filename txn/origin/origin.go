package origin

import (
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn/format"
	"github.com/thunderdb/thunderdb/txn/storage"
)

// Origin sends a node's requests to one journal's executor. The journal keeps a committed result until the origin
// has acknowledged it. It is safe for concurrent use.
type Origin struct {
	client  *Client
	journal claim.Journal
	// prefix starts each of its messages.
	prefix []byte
	// session identifies the origin to executors.
	session uint64
	local   ServeFunc
	// wake tells Run that there is something to send.
	wake     chan struct{}
	takeover atomic.Pointer[takeover]
	// down is the outage that keeps the journal down, or nil; see detour.go.
	down atomic.Pointer[storage.OutageView]
	// route belongs to the goroutine in Run.
	route route
	// waiting counts the downloads that wait for memory.
	waiting sync.WaitGroup

	// The client's mutex guards the remaining fields.
	outbox
	// lastID numbers the calls, and frames the frames.
	lastID, frames uint64
	// token is the executor's name for the session.
	token uint64
	// calls has those without a final result. Of these, downloads are receiving a large answer, and stopped
	// are being cancelled.
	calls, downloads map[uint64]*Call
	stopped          map[uint64]bool
	// linger waits for the callers that the last reply has answered. gathering is set while Run does so.
	linger    Linger
	gathering bool
	futile    futileWaits
	contact   contact
	// resending is set from resendAll until an executor has accepted a frame.
	resending bool
	// lastErr is the error of the last frame, and exchanged the time at which that ended.
	lastErr   error
	exchanged time.Time
	closed    bool
}

// outbox is what the next frames carry.
type outbox struct {
	// queue has the calls to send, in order. The postponed ones join it at the next heartbeat.
	queue, postponed []*Call
	acks, cancels    []uint64
	// frees is set if an acknowledgement frees memory at the executor, so that it should not wait.
	frees bool
	// abandoned has the calls that are cancelled in every frame, until one is answered.
	abandoned []uint64
}

// ServeFunc answers a frame that the node sends to itself. The message has no journal prefix.
type ServeFunc func(ctx context.Context, message []byte) (*format.Reply, error)

// NewOrigin returns the client's origin for a journal. It sends nothing until Run is called.
func (c *Client) NewOrigin(j claim.Journal, local ServeFunc) *Origin {
	o := &Origin{
		client:    c,
		journal:   j,
		prefix:    format.JournalPrefix(j),
		session:   rand.Uint64(),
		local:     local,
		wake:      make(chan struct{}, 1),
		calls:     map[uint64]*Call{},
		downloads: map[uint64]*Call{},
		stopped:   map[uint64]bool{},
	}
	o.takeover.Store(newTakeover(""))
	c.origins[j].Store(o)
	return o
}

// Refuse makes a new origin refuse all requests. It replaces Run on a node that has shut down.
func (o *Origin) Refuse() { o.closed = true }

func (o *Origin) signal() {
	select {
	case o.wake <- struct{}{}:
	default:
	}
}

// register adds a call under a new ID. The caller holds the mutex.
func (o *Origin) register(c *Call) {
	o.lastID++
	c.origin = o
	c.request.ID = o.lastID
	c.sends = 0
	o.calls[o.lastID] = c
}

// enqueue registers a call for the next frame, unless it takes a detour. The caller holds the mutex.
func (o *Origin) enqueue(c *Call) {
	o.register(c)
	if !o.closed && o.detour(c) {
		return
	}
	o.queue = append(o.queue, c)
	if !o.gathering || len(o.queue) >= o.linger.expected {
		o.signal()
	}
}

// Run sends frames until ctx ends. Then it fails the remaining calls.
func (o *Origin) Run(ctx context.Context) {
	tick := time.NewTicker(format.Heartbeat)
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
			tick.Reset(format.Heartbeat)
		}
		if due {
			o.gather(1) // An empty frame would make the expected calls miss their batch.
		}
		for ctx.Err() == nil && o.exchange(ctx, due) {
			due = false
		}
		o.route.failingSince = time.Time{}
	}
	o.close()
	o.waiting.Wait()
}

func (o *Origin) close() {
	o.client.mu.Lock()
	defer o.client.mu.Unlock()
	o.closed = true
	for _, c := range o.calls {
		o.fail(c, format.ErrStopped)
	}
}

// idle reports whether there is nothing to send, even with a heartbeat.
func (o *Origin) idle() bool {
	o.client.mu.Lock()
	defer o.client.mu.Unlock()
	return len(o.calls)+len(o.acks)+len(o.cancels)+len(o.abandoned) == 0
}

// outgoing is a frame on its way.
type outgoing struct {
	frame   *format.Frame
	message []byte
	// calls are those of the frame's requests.
	calls []*Call
	// abandoned is how many of the abandoned calls it cancels.
	abandoned int
	deadline  time.Time
}

// exchange sends a frame if there is a reason to, and reports whether it has.
func (o *Origin) exchange(ctx context.Context, heartbeatDue bool) bool {
	o.gather(0)
	out := o.prepare(heartbeatDue)
	if out.frame == nil {
		return false
	}
	began := time.Now()
	sending, cancel := context.WithDeadline(ctx, out.deadline)
	reply, err := o.send(sending, out.message)
	cancel()
	o.conclude(&out, began, reply, err)

	if err != nil {
		o.diagnose(ctx)
		sleep.For(ctx, o.route.backOff())
		return true
	}
	o.down.Store(nil)
	if reply.More {
		return o.exchange(ctx, true)
	}
	return true
}

// prepare returns the next frame, if there is a reason to send one.
func (o *Origin) prepare(heartbeatDue bool) outgoing {
	o.client.mu.Lock()
	defer o.client.mu.Unlock()
	o.gathering = false
	now := time.Now()
	var out outgoing
	if o.resending && o.mustCheckSession(now) {
		out.frame = o.emptyFrame(now)
	} else {
		out.frame, out.calls = o.nextFrame(now, heartbeatDue)
	}
	if out.frame != nil {
		out.message = out.frame.Encode(o.prefix) // under the mutex, because a caller that gives up may reuse its arguments
		out.abandoned = len(o.abandoned)
		out.deadline = now.Add(out.frame.Timeout())
	}
	return out
}

// emptyFrame returns a frame that only cancels the abandoned calls. The caller holds the mutex, and sends it.
func (o *Origin) emptyFrame(now time.Time) *format.Frame {
	o.frames++
	o.contact.offer(now)
	return &format.Frame{
		Session:  o.session,
		Member:   o.client.Node.Name(),
		Token:    o.token,
		Number:   o.frames,
		Cancels:  slices.Clone(o.abandoned),
		Capacity: o.client.Memory.Capacity(),
	}
}

// nextFrame returns a frame with its calls, or nil. The caller holds the mutex, and sends it.
func (o *Origin) nextFrame(now time.Time, heartbeatDue bool) (*format.Frame, []*Call) {
	if heartbeatDue {
		o.queue = append(o.queue, o.postponed...)
		o.postponed = nil
	}
	parts := o.wantedParts()
	urgent := o.frees || o.Down() || len(o.queue)+len(o.cancels)+len(o.abandoned)+len(parts) > 0
	needsHeartbeat := len(o.calls)+len(o.acks) > 0
	if !urgent && (!heartbeatDue || !needsHeartbeat) {
		return nil, nil
	}

	f := o.emptyFrame(now)
	f.Acks = o.acks
	f.Cancels = append(o.cancels, f.Cancels...)
	f.Parts = parts
	o.acks = nil
	o.cancels = nil
	o.frees = false

	var sent []*Call
	taken := 0
	size := 0
	for _, c := range o.queue {
		if size >= format.FrameBytes || len(sent) == format.FrameRequests {
			break
		}
		taken++
		if id := c.request.ID; o.calls[id] != c || o.stopped[id] {
			continue
		}
		if c.blocked {
			c.request.Left = timelimit.Of(format.RequestTimeout)
		} else {
			c.request.Left = c.deadline.Sub(now)
		}
		o.noteSent(c, now)
		f.Requests = append(f.Requests, c.request)
		sent = append(sent, c)
		size += c.size
	}
	o.queue = slices.Delete(o.queue, 0, taken)
	return f, sent
}

// conclude handles the reply to a frame, or its error.
func (o *Origin) conclude(out *outgoing, began time.Time, reply *format.Reply, err error) {
	o.client.mu.Lock()
	defer o.client.mu.Unlock()
	o.lastErr = err
	o.exchanged = time.Now()
	ignored := err == nil && reply.Ignored
	if ignored || format.IsNotApplied(err) {
		o.unsend(out, err)
	}
	switch {
	case err != nil:
		o.resendAll()
	case reply.Ignored, reply.Token != o.token:
		o.token = reply.Token
		o.failDoubtful(o.exchanged)
		o.resendAll()
	default:
		o.abandoned = o.abandoned[out.abandoned:]
		o.resending = false
		o.contact.frameAccepted(began, !reply.More)
		waiting := len(o.calls)
		o.receive(reply)
		answered := waiting - len(o.calls)
		o.linger.Start(len(o.queue)+answered, o.client.delays().ForCallers(time.Since(began)))
	}
}

// unsend records that no executor has run a frame's calls. The caller holds the mutex.
func (o *Origin) unsend(out *outgoing, err error) {
	// The first frames may have gone to the only node that is full.
	const fullAttempts = 3
	noSpace := errors.Is(err, kv.ErrFull) && o.route.failures >= fullAttempts
	for i, c := range out.calls {
		if o.calls[out.frame.Requests[i].ID] != c { // it has moved or been postponed meanwhile
			continue
		}
		c.sends--
		if noSpace && c.sends == 0 {
			o.fail(c, err)
		}
	}
}

// resendAll queues all calls again. The caller holds the mutex.
func (o *Origin) resendAll() {
	o.queue = o.queue[:0]
	o.postponed = nil
	o.cancels = nil
	o.resending = true
	for _, id := range slices.Sorted(maps.Keys(o.calls)) {
		c := o.calls[id]
		o.endDownload(c) // another executor may give another answer
		if o.stopped[id] {
			o.cancels = append(o.cancels, id)
		} else {
			o.queue = append(o.queue, c)
		}
	}
}

// ResendWaiters sends the blocked calls again without waiting for a heartbeat. It returns the session, or 0 if
// there are none.
func (o *Origin) ResendWaiters() uint64 {
	o.client.mu.Lock()
	defer o.client.mu.Unlock()
	for _, c := range o.calls {
		if c.blocked {
			o.resendAll()
			o.signal()
			return o.session
		}
	}
	return 0
}
