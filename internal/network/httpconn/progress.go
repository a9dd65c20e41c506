package httpconn

import (
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/network/socket"
)

// progress says how a client gets on, for who has to choose whom to cut off.
type progress struct {
	reads  atomic.Int32 // calls that wait for what the client sends
	writes atomic.Int32 // calls that wait for it to read
	queued atomic.Bool  // a request waits for memory
	held   atomic.Int64 // bytes of memory
	used   atomic.Bool  // a request has come
	still  atomic.Int64 // since when nothing has moved, in Unix nanoseconds; 0 is just now
	moved  int          // bytes read that do not count as a move yet
}

// moveBytes is how much a client has to send or to read at least to get on.
const moveBytes = 16 << 10

var _ socket.Client = (*Conn)(nil)

// Hold takes in that requests hold n bytes more for the client, or fewer.
func (c *Conn) Hold(n int) {
	if c != nil {
		c.held.Add(int64(n))
		c.still.Store(0) // it may have waited for long
	}
}

// Held returns the sum of the calls of Hold.
func (c *Conn) Held() int { return int(c.held.Load()) }

// Queue takes in whether a request of the client waits for memory.
func (c *Conn) Queue(waits bool) {
	if c != nil {
		c.queued.Store(waits)
	}
}

// WaitsSince implements socket.Client.
func (c *Conn) WaitsSince() (nanoseconds int64, waits bool) {
	return c.stillSince(), c.reads.Load() > 0 || c.writes.Load() > 0 || c.queued.Load()
}

// ActiveSince reports whether a request is waiting or being served, or the client has made progress after t.
func (c *Conn) ActiveSince(t time.Time) bool {
	since, waits := c.WaitsSince()
	return !waits || since > t.UnixNano() || socket.Unread(c.Conn) > 0
}

// Unused reports whether no request has come yet.
func (c *Conn) Unused() bool { return !c.used.Load() }

// Stalled reports whether the client keeps what others may want, memory or a place among the
// requests in flight, and has moved nothing since a time; or has hung up while it waited for
// memory.
func (c *Conn) Stalled(since time.Time) bool {
	if c.queued.Load() && socket.Of(c.Conn).GivenUp() {
		return true
	}
	keeps := c.writes.Load() > 0 || c.held.Load() > 0 && c.reads.Load() > 0
	return keeps && c.stillSince() < since.UnixNano()
}

// Cut ends the connection for a client that stands still. What it has not read is
// dropped, also by the kernel.
func (c *Conn) Cut() {
	if c.held.Load() > 0 {
		c.Reset()
	}
	_ = c.Close()
}

// stillSince returns since when nothing has moved. Who moves says no time, which would
// take some: the first that looks notes it.
func (c *Conn) stillSince() int64 {
	if since := c.still.Load(); since != 0 {
		return since
	}
	now := time.Now().UnixNano()
	c.still.CompareAndSwap(0, now)
	return now // not what is there by now: that is 0 where the client has just moved again
}
