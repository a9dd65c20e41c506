package txn

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/work"
)

// A call is a request as its caller waits for it. origin.go sends the calls.

// call is a request in progress.
type call struct {
	wireRequest
	origin   *origin // which sends it now
	moves    int     // between journals, since it last blocked
	size     int
	deadline time.Time
	// exposed is the earliest time at which it may have run without a report; see resend.go.
	exposed time.Time
	// sends counts the frames that may have brought it to an executor.
	sends   int
	blocked bool
	// registered says that the executor has reported it as blocked since it was last sent.
	registered bool
	times      work.Times // as the executor has reported them
	download   *download
	events     chan result // at most statusBlocked and then a final result
	err        error       // replaces the final result
}

// wait returns the answer of a call, and leaves its lease with the context's holder. caller may be nil.
func (l *Layer) wait(ctx context.Context, c *call, caller Waiter) (Answer, error) {
	began := time.Now()
	r := l.first(ctx, c, caller)
	took := time.Since(began)
	if r.status == statusBlocked {
		r = l.await(c, caller)
	}
	c.times.Executor = max(0, took-c.times.Total())
	work.HolderOf(ctx).SpendAtExecutor(c.times)
	if r.lease != nil {
		work.HolderOf(ctx).Keep(r.lease)
	}
	if err := cmp.Or(c.err, errorOf(r.status, r.data)); err != nil {
		return Answer{}, err
	}
	return r.answer(), nil
}

// first returns a call's first event. If that takes long, it stops the call once its caller has gone.
func (l *Layer) first(ctx context.Context, c *call, caller Waiter) result {
	var slow <-chan time.Time
	var gone <-chan struct{}
	if caller != nil {
		timer := time.NewTimer(slowAfter)
		defer timer.Stop()
		slow = timer.C
	}
	for {
		select {
		case r := <-c.events:
			return r
		case <-ctx.Done():
			return l.abandon(c, ctx.Err())
		case <-slow:
			gone = caller.Gone()
		case <-gone:
			l.stop(c)
			gone = nil
		}
	}
}

// stop asks the executor to end a call.
func (l *Layer) stop(c *call) {
	l.endpoints.calls.Lock()
	defer l.endpoints.calls.Unlock()
	if o := c.origin; o.calls[c.id] != nil && !o.stopped[c.id] {
		o.stopped[c.id], o.cancels = true, append(o.cancels, c.id)
		o.signal()
	}
}

// await returns the result of a blocked call. Only the executor can end the wait, because it may be
// serving the call at that moment.
func (l *Layer) await(c *call, caller Waiter) result {
	l.stats.blocked.Add(1)
	defer l.stats.blocked.Add(-1)
	if caller != nil {
		select {
		case r := <-c.events:
			return r
		case <-caller.Gone():
		case <-caller.Expired():
		}
	}
	l.stop(c)
	select {
	case r := <-c.events:
		return r
	case <-time.After(requestTimeout):
		return l.abandon(c, context.DeadlineExceeded)
	}
}

// abandon returns a call's final result, which is a failure unless one has just arrived.
func (l *Layer) abandon(c *call, cause error) result {
	l.endpoints.calls.Lock()
	if o := c.origin; o.calls[c.id] != nil {
		o.fail(c, cause)
	}
	l.endpoints.calls.Unlock()
	for {
		if r := <-c.events; r.status != statusBlocked {
			return r
		}
	}
}

// fail ends a call without a result. The caller holds mu.
func (o *origin) fail(c *call, cause error) {
	silence := fmt.Errorf("no answer from the transaction executor: %w", cmp.Or(o.lastErr, cause))
	if c.err = notApplied(silence); c.sends > 0 {
		c.err, o.abandoned = uncertain(silence), append(o.abandoned, c.id)
		o.signal()
	}
	if c.download != nil {
		c.err = c.download.failure(cause)
	}
	o.end(c, result{})
}

// finish passes a final result to its caller, and acknowledges it. The caller holds mu.
func (o *origin) finish(c *call, r result) {
	o.acks = append(o.acks, c.id)
	if size := r.answer().Len(); size > work.Free {
		if r.lease = r.lease.Share(); r.lease == nil { // an older executor has sent it unasked
			r.lease = o.l.cfg.Memory.Force(size)
		}
		o.frees = true
		o.signal()
	} else {
		r.lease = nil
	}
	o.end(c, r)
}

func (o *origin) end(c *call, r result) {
	o.endDownload(c)
	delete(o.calls, c.id)
	delete(o.stopped, c.id)
	c.events <- r
}
