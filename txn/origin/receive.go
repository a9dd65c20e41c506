package origin

import (
	"maps"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/txn/format"
)

// maxMoves is how often a call moves between journals before it stays at journal 0, so that it cannot starve.
const maxMoves = 3

// Deliver takes results that the executor has sent unasked. A reply without results is a probe.
func (o *Origin) Deliver(session uint64, r *format.Reply) format.Presence {
	o.client.mu.Lock()
	defer o.client.mu.Unlock()
	if session != o.session || r.Token != o.token {
		return format.Presence{}
	}
	o.contact.probeAnswered(time.Now())
	o.receive(r)
	if len(o.calls) == 0 && len(r.Results) > 0 {
		o.signal() // Run may be idle, and has something to acknowledge
	}
	return format.Presence{
		Alive:   !o.closed,
		Stopped: append(slices.Collect(maps.Keys(o.stopped)), o.abandoned...),
	}
}

// receive passes results to their calls. The caller holds the mutex, as for all that follows.
func (o *Origin) receive(r *format.Reply) {
	for i := range r.Results {
		result := &r.Results[i]
		if c := o.calls[result.ID]; c != nil {
			o.receiveResult(c, result)
		} else {
			o.dismiss(result)
		}
	}
}

// dismiss lets the executor forget a request whose call has ended.
func (o *Origin) dismiss(result *format.Result) {
	if result.Status == format.StatusBlocked {
		o.cancels = append(o.cancels, result.ID)
		return
	}
	o.acks = append(o.acks, result.ID)
	if result.Status == format.StatusPart {
		o.frees = true
	}
}

func (o *Origin) receiveResult(c *Call, result *format.Result) {
	if result.Times != (work.Times{}) {
		c.times = result.Times
	}
	c.registered = result.Status == format.StatusBlocked && c.download == nil
	switch {
	case result.Status == format.StatusPart:
		o.receivePart(c, result.Data)
	case result.Status == format.StatusMoved:
		o.move(c, result.Data)
	case result.Status == format.StatusBlocked:
		c.block(result)
	case c.blocked && result.Status.Transient():
		o.postpone(c)
	default:
		o.finish(c, *result)
	}
}

// block takes the notice that a call waits at the executor.
func (c *Call) block(notice *format.Result) {
	c.moves = 0
	if c.blocked {
		return
	}
	c.blocked = true
	format.Decode(notice.Data).Notice(&c.request)
	c.events <- *notice
}

// postpone keeps a waiter that a new executor could not register. It becomes a new request with the same ticket.
func (o *Origin) postpone(c *Call) {
	if o.withdraw(c) {
		o.register(c)
		o.postponed = append(o.postponed, c)
	}
}

// move sends a call to the journal that its result names.
func (o *Origin) move(c *Call, data []byte) {
	if !o.withdraw(c) {
		return
	}
	d := format.Decode(data)
	moved := d.Moved()
	if d.More() {
		d.Notice(&c.request)
	}
	if moved.To == 0 && c.request.Group != 0 {
		o.client.Homes.MovedAway(c.request.Group)
	}
	c.moves++
	if moved.Spans || c.moves >= maxMoves {
		moved.To = 0
		c.request.Group = 0
	}
	o.client.moves.Add(1)
	next := o.client.At(moved.To)
	next.enqueue(c)
	if next.closed {
		next.fail(c, format.ErrStopped)
	}
}

// withdraw acknowledges a result that has changed nothing. It reports whether the call should be sent again, and
// ends it if its caller has stopped waiting.
func (o *Origin) withdraw(c *Call) bool {
	id := c.request.ID
	if o.stopped[id] {
		c.err = format.ErrUnblocked
		o.finish(c, format.Result{})
		return false
	}
	o.acks = append(o.acks, id)
	o.endDownload(c)
	delete(o.calls, id)
	return true
}
