package peer

import (
	"context"
	"net"
	"net/http"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/logthrottle"
	"github.com/thunderdb/thunderdb/internal/network/socket"
)

// maxUnauthenticated limits the open connections that have not yet authenticated as nodes of the cluster.
const maxUnauthenticated = 256

// callers tracks incoming connections. Unauthenticated ones have a separate limit, so that they never displace
// a node's connection.
type callers struct {
	unauthenticated, nodes socket.ConnLimit
	logged                 logthrottle.Throttle
}

// caller is the state of an incoming connection. Its requests arrive one at a time, so it needs no lock.
type caller struct {
	conn  net.Conn
	since time.Time
	known bool        // whether the caller has been accepted as a node
	auth  *transcript // authentication in progress, from hello until prove
}

type callerKey struct{}

func withCaller(ctx context.Context, conn net.Conn) context.Context {
	c := &caller{conn: conn, since: time.Now()}
	if encrypted, ok := conn.(*resumed); ok {
		c.auth = encrypted.auth
	}
	return context.WithValue(ctx, callerKey{}, c)
}

// follow updates the connection counts when a connection opens or closes. net/http does not report the closing
// of a hijacked connection, so Server.stream and Server.encrypt remove those.
func (s *Server) follow(conn net.Conn, state http.ConnState) {
	switch state {
	case http.StateNew:
		s.warnConnLimit(s.callers.unauthenticated.Enter(conn, maxUnauthenticated))
	case http.StateClosed:
		s.callers.leave(conn)
	}
}

func (c *callers) leave(conn net.Conn) {
	c.unauthenticated.Leave(conn)
	c.nodes.Leave(conn)
}

func callerOf(r *http.Request) *caller { return r.Context().Value(callerKey{}).(*caller) }

// trust marks a caller as an authenticated node, and counts its connection against the limit for nodes.
func (s *Server) trust(c *caller) {
	if c.known {
		return
	}
	c.known = true
	s.callers.unauthenticated.Leave(c.conn)
	s.warnConnLimit(s.callers.nodes.Enter(c.conn, s.cfg.Conns()))
}

// warnConnLimit logs a rate-limited warning if any connections were closed to enforce a connection limit.
func (s *Server) warnConnLimit(closed []net.Conn) {
	if len(closed) == 0 {
		return
	}
	if host := socket.Host(closed[0]).String(); s.callers.logged.Allow(host) {
		s.cfg.Logger.Warn("peer connection limit reached; closed a connection of the busiest host", "from", host)
	}
}
