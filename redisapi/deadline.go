package redisapi

import (
	"context"
	"time"

	"github.com/thunderdb/thunderdb/internal/network/socket"
)

// Each request to the node gets the full timeout, however long its command waited behind earlier
// ones on the connection. Time during which the connection was not served at all does count against
// writes: if the process was paused, the client may have given up and written elsewhere since.

// stallThreshold is the gap in serving a connection after which the age of its input is checked.
const stallThreshold = time.Second

type timing struct {
	served  time.Time     // when the connection last made progress
	expired bool          // the input is too old for any write
	blocked time.Duration // of the current command
	silence time.Duration // spent on commands since replies were last sent
}

// begin marks the start of a command or batch, and returns the time.
func (c *conn) begin(name string) time.Time {
	now := c.progress()
	c.mu.Lock()
	c.about.last = name
	c.about.active = now
	c.mu.Unlock()
	c.tracking.trackPending()
	return now
}

// progress records that the connection is being served, and returns the time.
func (c *conn) progress() time.Time {
	now := time.Now()
	t := &c.timing
	c.session.Arrival = time.Time{}
	if t.expired || now.Sub(t.served) >= stallThreshold {
		c.checkAge()
	}
	t.served = now
	return now
}

// end marks the end of a command or batch, and returns its duration.
func (c *conn) end(began time.Time) time.Duration {
	took := time.Since(began)
	c.timing.served = began.Add(took)
	took = max(0, took-c.timing.blocked)
	c.timing.blocked = 0
	c.timing.silence += took
	if !c.tx.replaying {
		c.session.End(took)
	}
	return took
}

func (c *conn) checkAge() {
	t := &c.timing
	if c.repliesOff { // closing the connection is then no sign of giving up
		c.session.Arrival = time.Now().Add(-socket.Of(c.Conn.Conn).Waited)
	} else {
		c.session.Arrival = c.ArrivalUnderLoad(c.s.service.Timeout/100, c.s.service.Gate.ExplainsDelay)
	}
	t.expired = time.Since(c.session.Arrival) >= c.s.service.Timeout
}

// afterCall follows each call to the node. One that overran its deadline by far shows that the process was paused.
func (c *conn) afterCall(ctx context.Context) {
	if !c.timing.expired {
		c.session.Arrival = time.Time{}
	}
	if time.Since(c.timing.served) < stallThreshold {
		return
	}
	if at, _ := ctx.Deadline(); time.Since(at) >= stallThreshold {
		c.checkAge()
	}
}
