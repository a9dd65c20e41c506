package httpapi

import (
	"context"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/network/httpconn"
)

// A request is authorized again every grantAge, for as long as it runs. No route needs code for that:
//
//  1. The request continues if its token still allows all that it did, or still meets the handler's own requirement.
//  2. Otherwise its contexts are canceled with a [revocation], its body cannot be read any further, and it has lastWrite
//     to finish its response. Its connection then closes.
//  3. Whatever error the handler meets after that, the client is told of the revocation.
//
// A connection keeps one guard, whose timer runs on between requests. So a short request allocates nothing for it, and
// seldom starts a timer.

const (
	// grantAge is how long a request trusts its last authorization.
	grantAge = time.Second
	// lastWrite is how long a request that the server has ended may take to finish its response.
	lastWrite = time.Second
)

// guard applies these rules to one request at a time, and is that request's http.ResponseWriter.
type guard struct {
	httpconn.Cutoff
	server *Server
	cancel context.CancelCauseFunc

	mu      sync.Mutex // guards the fields below, and is held during a check
	current claim      // zero unless an authorized request is running
	timer   *time.Timer
	ticking bool // The timer is running.
}

// claim is what a request needs from its token.
type claim struct {
	w             *response
	r             *http.Request
	authorization string // the header
	needs         auth.Permission
	requirement   func(*auth.Grant) error // see require
}

type guardKey struct{}

// guardedContext is the http.Server.ConnContext of a server that requires tokens.
func (s *Server) guardedContext(ctx context.Context, c net.Conn) context.Context {
	ctx = httpconn.NewContext(ctx, c)
	return context.WithValue(ctx, guardKey{}, &guard{server: s, cancel: c.(*httpconn.Conn).Cancel})
}

// attachGuard routes a request's response through a guard, if it needs one. The caller must then serve the request that
// is returned, and call detach afterward.
func attachGuard(s *Server, w *response, r *http.Request) (*guard, *http.Request) {
	if s.accepts == nil || w.route.public {
		return nil, r
	}
	g, ok := r.Context().Value(guardKey{}).(*guard)
	if !ok { // Another program's http.Server has accepted the connection.
		if w.route.prefix == keyPrefix { // A guard of its own would slow it down.
			return nil, r
		}
		ctx, cancel := context.WithCancelCause(r.Context())
		g = &guard{server: s, cancel: cancel}
		r = withContext(ctx, r)
	}
	g.Begin(w.ResponseWriter)
	w.ResponseWriter = g
	return g, r
}

// withContext is r.WithContext for a request whose body may have trailers.
func withContext(ctx context.Context, r *http.Request) *http.Request {
	if r.Trailer == nil {
		r.Trailer = http.Header{} // Reading the body fills the map of the original.
	}
	return r.WithContext(ctx)
}

// guardOf returns the guard of w's request, or nil.
func guardOf(w http.ResponseWriter) *guard {
	g, _ := w.(*response).ResponseWriter.(*guard)
	return g
}

// watch starts the checks of a request that has been authorized. A nil guard does nothing.
func (g *guard) watch(c claim) {
	if g == nil {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.current = c
	switch {
	case g.timer == nil:
		g.timer = time.AfterFunc(grantAge, g.check)
	case !g.ticking:
		g.timer.Reset(grantAge)
	}
	g.ticking = true
}

// require says what a request needs beyond its route's permission, so that it can outlast other changes to its token.
// Any goroutine may call requirement. A nil guard does nothing.
func (g *guard) require(requirement func(*auth.Grant) error) {
	if g == nil {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.current.requirement = requirement
}

// detach ends the checks of a request, after its response has been written.
func (g *guard) detach(conn *httpconn.Conn) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.current = claim{}
	if g.IsCut() {
		conn.StopReading()
	}
	g.End()
}

// check authorizes the current request again.
func (g *guard) check() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.ticking = false
	c := &g.current
	if c.w == nil {
		return
	}
	grant, err := g.server.authorize(c.w.route, c.authorization)
	if err == nil {
		err = c.allowedBy(grant)
	}
	if err != nil {
		g.cancel(revocation{err}) // This comes first, so that the handler knows why its read has failed.
		g.Cut(timelimit.Of(lastWrite))
		return
	}
	c.w.grant.Store(grant)
	g.timer.Reset(grantAge)
	g.ticking = true
}

// allowedBy returns an error unless the request may continue with a new grant.
func (c *claim) allowedBy(grant *auth.Grant) error {
	switch err := checkRequest(grant, c.w.route, c.needs, c.r); {
	case err != nil, !c.w.route.checksKeys:
		return err
	case c.requirement != nil:
		return c.requirement(grant)
	case isRead(c.r.Method):
		return grant.CheckCovers(c.w.grant.Load(), c.needs)
	}
	return grant.CheckCovers(c.w.grant.Load(), auth.Read|auth.Write) // It may do either.
}
