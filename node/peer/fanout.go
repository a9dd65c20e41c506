package peer

import (
	"context"
	"fmt"
	"runtime"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
)

// Fanout starts calls to several peers, without a goroutine or a timer for each. The zero value is ready to
// use. It is not safe for concurrent use.
type Fanout struct {
	idle []*stream // idle streams that Add has reserved and Send must transmit on
}

// Add queues a call. The caller must call Send before it waits for anything.
//
// Unless Add returns an error, done is called exactly once, on any goroutine, and must not block. The call's
// buffers are in use until then. Both errors are as for [Client.Do]. The deadline is checked only between
// frames, so a call to a peer that does not respond ends when its connection fails. A large call that has
// started in time may finish late, because it would otherwise have to be sent again. A read of a large value
// fails with ErrLater unless the call has Bulk set.
func (f *Fanout) Add(c *Client, call *Call, deadline time.Time, done func(error)) error {
	if err := c.check(call); err != nil {
		return err
	}
	if len(call.Ops) == 0 {
		done(nil)
		return nil
	}
	if !time.Now().Before(deadline) {
		return &unsent{fmt.Errorf("%s: %w", c.name, context.DeadlineExceeded)}
	}
	p := c.calls.get(call, deadline)
	p.callback = done
	p.pool = &c.calls
	p.overtime = timelimit.ForTransfer(p.size)
	p.lane = c.lanes.of(call, p.size)
	s, err := p.lane.enter(p)
	if err != nil {
		_ = c.calls.put(p)
	}
	if s != nil {
		f.idle = append(f.idle, s)
	}
	return err
}

// Send transmits the added calls whose connections were idle. Calls on busy connections are sent automatically
// after the frame in flight.
func (f *Fanout) Send() {
	if len(f.idle) > 0 {
		runtime.Gosched() // see Client.begin
	}
	for _, s := range f.idle {
		s.transmit()
	}
	f.idle = nil
}

// expire removes the calls of fan-outs from the front of the queue if their deadlines have passed. Other calls
// are removed by their callers. The caller holds mu, and passes the result to endExpired after releasing it.
func (l *lane) expire(now time.Time) (expired []*pending) {
	for len(l.queue) > 0 && l.queue[0].callback != nil && !now.Before(l.queue[0].deadline) {
		expired = append(expired, l.queue[0])
		l.bytes -= l.queue[0].size
		l.queue[0] = nil
		l.queue = l.queue[1:]
		l.unblock()
	}
	return expired
}

func (l *lane) endExpired(expired []*pending) {
	for _, p := range expired {
		if p.sent > 0 {
			p.end(fmt.Errorf("%s: %w", l.c.name, context.DeadlineExceeded))
		} else {
			p.end(&unsent{fmt.Errorf("%s: %w before the deadline", l.c.name, ErrUnavailable)})
		}
	}
}
