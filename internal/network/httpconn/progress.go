package httpconn

import (
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/network/socket"
)

// progress tracks a client's activity, so that the server can choose which clients to disconnect.
type progress struct {
	reads        atomic.Int32 // reads waiting for the client to send
	writes       atomic.Int32 // writes waiting for the client to read
	queued       atomic.Bool  // whether a request is waiting for memory
	held         atomic.Int64 // bytes of memory reserved for the client
	used         atomic.Bool  // whether any request has arrived
	lastProgress atomic.Int64 // the last progress in Unix nanoseconds, or 0 for "just now"
	moved        int          // bytes read toward the next minProgressBytes
}

// minProgressBytes is the minimum that a client must send or read for it to count as progress.
const minProgressBytes = 16 << 10

var _ socket.Client = (*Conn)(nil)

// Hold records that n more bytes are reserved for the client. A negative n records a release.
func (c *Conn) Hold(n int) {
	if c != nil {
		c.held.Add(int64(n))
		c.lastProgress.Store(0) // Time spent waiting for memory does not count as a stall.
	}
}

// Held returns the bytes currently reserved for the client.
func (c *Conn) Held() int { return int(c.held.Load()) }

// Queue records whether one of the client's requests is waiting for memory.
func (c *Conn) Queue(waits bool) {
	if c != nil {
		c.queued.Store(waits)
	}
}

// Acknowledged returns the number of bytes that the client has received, or 0 if that is unknown.
func (c *Conn) Acknowledged() int64 {
	if c == nil {
		return 0
	}
	return socket.Of(c.Conn).Acknowledged
}

// WaitsSince implements socket.Client.
func (c *Conn) WaitsSince() (nanoseconds int64, waits bool) {
	return c.idleSince(), c.reads.Load() > 0 || c.writes.Load() > 0 || c.queued.Load()
}

// ActiveSince reports whether a request is waiting or being served, or the client has made progress after t.
func (c *Conn) ActiveSince(t time.Time) bool {
	since, waits := c.WaitsSince()
	return !waits || since > t.UnixNano() || socket.Unread(c.Conn) > 0
}

// Unused reports whether the connection has yet to receive a request.
func (c *Conn) Unused() bool { return !c.used.Load() }

// Stalled reports whether the client holds memory or an in-flight slot, but has made no progress since the given
// time. It is also true if the client disconnected while waiting for memory.
func (c *Conn) Stalled(since time.Time) bool {
	if c.queued.Load() && socket.Of(c.Conn).GivenUp() {
		return true
	}
	keeps := c.writes.Load() > 0 || (c.held.Load() > 0 && c.reads.Load() > 0)
	return keeps && c.idleSince() < since.UnixNano()
}

// Cut disconnects a stalled client. If the client holds memory, Cut resets the connection, so that the kernel
// also discards its unsent data.
func (c *Conn) Cut() {
	if c.held.Load() > 0 {
		c.Reset()
	}
	_ = c.Close()
}

// idleSince returns the time of the client's last progress, in Unix nanoseconds. To avoid reading the clock,
// reads and writes only store 0, and the next call of idleSince fills in the time.
func (c *Conn) idleSince() int64 {
	if since := c.lastProgress.Load(); since != 0 {
		return since
	}
	now := time.Now().UnixNano()
	c.lastProgress.CompareAndSwap(0, now)
	return now // Do not reload the field, because new progress may have reset it to 0.
}
