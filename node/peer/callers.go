package peer

import (
	"context"
	"net"
	"net/http"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/logthrottle"
	"github.com/thunderdb/thunderdb/internal/network/socket"
)

// maxStrangers is how many connections may be open of those who have not shown yet that
// they are nodes of the cluster.
const maxStrangers = 256

// callers are the connections that others have opened. Strangers are counted apart, so
// that they never take the place of a node.
type callers struct {
	strangers, nodes socket.ConnLimit
	logged           logthrottle.Throttle
}

// caller is whoever is at the other end of a connection.
type caller struct {
	conn  net.Conn
	since time.Time
	known bool        // as a node; its requests come one after the other
	said  *transcript // since its hello, see prove
}

type callerKey struct{}

func withCaller(ctx context.Context, conn net.Conn) context.Context {
	return context.WithValue(ctx, callerKey{}, &caller{conn: conn, since: time.Now()})
}

// follow takes in that a connection has changed its state. One that was taken over as a
// stream leaves with that.
func (s *Server) follow(conn net.Conn, state http.ConnState) {
	switch state {
	case http.StateNew:
		s.tell(s.callers.strangers.Enter(conn, maxStrangers))
	case http.StateClosed:
		s.callers.leave(conn)
	}
}

func (c *callers) leave(conn net.Conn) {
	c.strangers.Leave(conn)
	c.nodes.Leave(conn)
}

func callerOf(r *http.Request) *caller { return r.Context().Value(callerKey{}).(*caller) }

// trust takes in that a caller is a node.
func (s *Server) trust(c *caller) {
	if c.known {
		return
	}
	c.known = true
	s.callers.strangers.Leave(c.conn)
	s.tell(s.callers.nodes.Enter(c.conn, s.cfg.Conns()))
}

// tell says now and then that connections were closed for being too many.
func (s *Server) tell(closed []net.Conn) {
	if len(closed) == 0 {
		return
	}
	if host := socket.Host(closed[0]).String(); s.callers.logged.Allow(host) {
		s.cfg.Logger.Warn("peer connection limit reached; closed a connection of the busiest host", "from", host)
	}
}
