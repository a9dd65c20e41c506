package origin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/txn/format"
)

// Call is a request in progress. The client's mutex guards it until it has its final result.
type Call struct {
	request format.Request
	client  *Client
	// origin is the one that sends the call now.
	origin *Origin
	// size is about that of the arguments in a frame.
	size     int
	deadline time.Time
	// moves counts the moves between journals since the call last blocked.
	moves int
	// detour and readOnly come from its Request.
	detour   Detour
	readOnly bool
	// sends counts the frames that may have brought the call to an executor under its present ID.
	sends int
	// exposed is the earliest time at which the call may have run without a report; see resend.go.
	exposed time.Time
	// blocked is set once the caller has been told that the call waits.
	blocked bool
	// registered is set if the executor has reported the call as blocked since it was last sent.
	registered bool
	// times is what the executor has reported.
	times    work.Times
	download *download
	// events gets at most one result with StatusBlocked, and then the final one.
	events chan format.Result
	// err, unless it is nil, replaces the final result.
	err error
}

// Do is like [Client.Do] for a request that starts at this origin's journal.
func (o *Origin) Do(ctx context.Context, req Request) ([]byte, error) {
	answer, err := o.doInParts(ctx, req)
	return answer.Join(), err
}

func (o *Origin) doInParts(ctx context.Context, req Request) (format.Answer, error) {
	ctx, cancel := withDeadline(ctx, req.Timeout())
	defer cancel()
	for tries := 0; ; tries++ {
		c, err := o.Start(ctx, &req)
		if err != nil {
			return format.Answer{}, err
		}
		answer, err := c.Wait(ctx, req.Waiter)
		if !awaitEviction(ctx, err, tries) {
			return answer, err
		}
	}
}

// awaitEviction reports, after a pause, whether a request that has failed with err should be repeated because a
// cache is making space for it. tries counts the earlier repetitions.
func awaitEviction(ctx context.Context, err error, tries int) bool {
	if !errors.Is(err, format.ErrEvicting) {
		return false
	}
	if deadline, limited := ctx.Deadline(); limited && time.Until(deadline) <= time.Second {
		return false
	}
	backoff := sleep.Backoff{First: 2 * time.Millisecond, Max: 64 * time.Millisecond}
	return sleep.For(ctx, backoff.Delay(tries))
}

// Start queues a request, whose deadline is that of ctx. The caller must wait for the call.
func (o *Origin) Start(ctx context.Context, req *Request) (*Call, error) {
	c := &Call{
		request: format.Request{
			Program:        req.Program,
			Args:           req.Args,
			Group:          req.Group,
			Watched:        req.Waiter != nil,
			Extensible:     req.Extensible,
			CopyLimit:      req.CopyLimit,
			LeavesNoClaims: req.LeavesNoClaims,
		},
		client:   o.client,
		detour:   req.Detour,
		readOnly: req.ReadOnly,
		events:   make(chan format.Result, 2),
	}
	c.deadline, _ = ctx.Deadline()
	if h := work.HolderOf(ctx); h != nil {
		c.request.Brief = h.Brief
		c.request.MaxReply = h.MaxReply
		if h.Queued != nil {
			h.Queued()
		}
	}
	for _, arg := range req.Args {
		c.size += len(arg) + 2
	}
	if err := o.client.Limits.CheckArgs(ctx, c.size); err != nil {
		return nil, err
	}
	if kv.Late(ctx) {
		return nil, peer.Late(o.client.Node.Name())
	}
	if err := o.checkQuorum(ctx); err != nil {
		return nil, err
	}
	o.client.mu.Lock()
	defer o.client.mu.Unlock()
	if o.closed {
		return nil, format.NotApplied(format.ErrStopped)
	}
	o.enqueue(c)
	return c, nil
}

// Wait returns the call's answer, and leaves the lease on its memory with the context's holder. caller may be nil.
func (c *Call) Wait(ctx context.Context, caller Waiter) (format.Answer, error) {
	began := time.Now()
	r := c.firstEvent(ctx, caller)
	took := time.Since(began)
	if r.Status == format.StatusBlocked {
		r = c.awaitUnblocked(caller)
	}
	c.times.Executor = max(0, took-c.times.Total())
	c.client.waited.Add(int64(c.times.Executor))
	work.HolderOf(ctx).SpendAtExecutor(c.times)
	if r.Lease != nil {
		work.HolderOf(ctx).Keep(r.Lease)
	}
	if err := cmp.Or(c.err, format.DecodeError(r.Status, r.Data)); err != nil {
		return format.Answer{}, err
	}
	return r.Answer(), nil
}

// firstEvent waits until the call ends or blocks. If that takes long, it stops the call once its caller has gone.
func (c *Call) firstEvent(ctx context.Context, caller Waiter) format.Result {
	var slow <-chan time.Time
	var gone <-chan struct{}
	if caller != nil {
		timer := time.NewTimer(format.SlowAfter)
		defer timer.Stop()
		slow = timer.C
	}
	for {
		select {
		case r := <-c.events:
			return r
		case <-ctx.Done():
			return c.abandon(ctx.Err())
		case <-slow:
			gone = caller.Gone()
		case <-gone:
			c.stop()
			gone = nil
		}
	}
}

// awaitUnblocked returns the result of a blocked call. Only the executor can end the wait, because it may be
// serving the call at that moment.
func (c *Call) awaitUnblocked(caller Waiter) format.Result {
	var expired <-chan struct{}
	if caller != nil {
		expired = caller.Expired() // This comes first, so that the wait of any call that counts as blocked can be ended.
	}
	c.client.blocked.Add(1)
	defer c.client.blocked.Add(-1)
	if caller != nil {
		select {
		case r := <-c.events:
			return r
		case <-caller.Gone():
		case <-expired:
		}
	}
	c.stop()
	select {
	case r := <-c.events:
		return r
	case <-time.After(format.RequestTimeout):
		return c.abandon(context.DeadlineExceeded)
	}
}

// stop asks the executor to end the call.
func (c *Call) stop() {
	c.client.mu.Lock()
	defer c.client.mu.Unlock()
	o := c.origin
	id := c.request.ID
	if o.calls[id] != nil && !o.stopped[id] {
		o.stopped[id] = true
		o.cancels = append(o.cancels, id)
		o.signal()
	}
}

// abandon returns the call's final result, which is a failure unless a result has just arrived.
func (c *Call) abandon(cause error) format.Result {
	c.client.mu.Lock()
	if o := c.origin; o.calls[c.request.ID] != nil {
		o.fail(c, cause)
	}
	c.client.mu.Unlock()
	for {
		if r := <-c.events; r.Status != format.StatusBlocked {
			return r
		}
	}
}

// fail ends a call without a result. The caller holds the mutex.
func (o *Origin) fail(c *Call, cause error) {
	silence := fmt.Errorf("no answer from the transaction executor: %w", cmp.Or(o.lastErr, cause))
	switch {
	case c.download != nil:
		c.err = c.download.failure(cause)
	case c.sends > 0:
		c.err = format.Uncertain(silence)
	default:
		c.err = format.NotApplied(silence)
	}
	if c.sends > 0 {
		o.abandoned = append(o.abandoned, c.request.ID)
		o.signal()
	}
	o.end(c, format.Result{})
}

// finish passes a final result to its caller, and acknowledges it. The caller holds the mutex.
func (o *Origin) finish(c *Call, r format.Result) {
	o.acks = append(o.acks, c.request.ID)
	size := r.Answer().Len()
	if size <= work.Free {
		r.Lease = nil
		o.end(c, r)
		return
	}
	r.Lease = r.Lease.TryShare()
	if r.Lease == nil { // this node's executor has stopped
		r.Lease = o.client.Memory.Force(size)
	}
	o.frees = true
	o.signal()
	o.end(c, r)
}

func (o *Origin) end(c *Call, r format.Result) {
	o.endDownload(c)
	delete(o.calls, c.request.ID)
	delete(o.stopped, c.request.ID)
	c.events <- r
}
