package redisapi

import (
	"context"
	"net"
	"time"

	"github.com/thunderdb/thunderdb/internal/network/socket"
)

// RESP cannot announce that a connection will close. So a stopping server closes a busy connection together with
// a reply, when the client has no command outstanding. Connection pools notice that before they send the next one.

// drainPatience is how long a stopping server waits for such a moment, which a multiplexing client may never offer.
const drainPatience = 2 * time.Second

// drain makes all connections close after the replies to what they have received.
func (s *Server) drain(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, min(drainPatience, s.cfg.Drain/2))
	defer cancel()
	s.draining.Store(true)
	for c := range s.conns.All() {
		c.(*conn).stopWaiting(errHangUp)
	}
	s.conns.AwaitQuiet(ctx, func(c net.Conn, t time.Time) bool { return c.(*conn).activeSince(t) })
	for c := range s.conns.All() {
		c.(*conn).dismiss()
	}
}

// activeSince reports whether a command is waiting or running, or has been answered after t.
func (c *conn) activeSince(t time.Time) bool {
	idle := c.idleSince.Load()
	return idle == 0 || idle > t.UnixNano() || socket.Unread(c.Conn.Conn) > 0
}

// hasLastReplies reports whether the server is stopping, and the buffered replies complete the client's work.
func (c *conn) hasLastReplies() bool {
	if !c.s.draining.Load() || c.out.Buffered() == 0 {
		return false
	}
	inTransaction := c.tx.queuing() || c.session.Watched.Any()
	return !inTransaction && !c.inputWaits()
}

// sendLastReplies sends the buffered replies and the end of the stream. Nothing more is read.
func (c *conn) sendLastReplies() {
	c.StopReading()
	tcp := socket.TCP(c.Conn.Conn)
	if tcp == nil {
		c.out.Flush()
		return
	}
	socket.Cork(tcp)
	c.out.Flush()
	// With TLS, the first call only sends an alert. Both fail only if the connection is closed already.
	_ = c.CloseWrite()
	_ = tcp.CloseWrite()
}
