package httpapi

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"runtime/debug"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/base/shorten"
	"github.com/thunderdb/thunderdb/internal/network/forwarded"
	"github.com/thunderdb/thunderdb/internal/network/httpconn"
	"github.com/thunderdb/thunderdb/internal/store/validate"
	"github.com/thunderdb/thunderdb/service/errclass"
)

// ServeHTTP implements http.Handler. It routes, authorizes and serves a request, and records it in the metrics.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	to := &response{ResponseWriter: w, route: s.route(r)}
	now := time.Now()
	conn := httpconn.Of(r)
	if to.route.prefix == keyPrefix {
		conn.SkipWatch()
	}
	g, r := attachGuard(s, to, r)
	if g != nil {
		defer g.detach(conn)
	}
	defer s.finish(to, r, now)
	conn.AddHeader(w, s.head)
	if conn.Age(now) > s.timeouts.Age || s.stopping.Err() != nil {
		w.Header()["Connection"] = []string{"close"}
	}
	err := s.serve(to, r)
	to.abandoned = to.status == 0 && clientLeft(r, err)
	switch {
	case err != nil && to.status != 0:
		s.logger.Debug("response aborted", "path", s.quotedPath(r), "error", shorten.Text(err.Error()))
		if !r.ProtoAtLeast(1, 1) {
			conn.Reset() // HTTP/1.0 has no chunks, so a normal close would look like a complete body.
		}
		panic(http.ErrAbortHandler)
	case err != nil && isEventSource(to.route, r):
		s.failEventSource(to, r, err)
	case err != nil:
		s.fail(to, r, err)
	}
}

// statusClientLeft is nginx's code for a request that its client has abandoned. It appears only in metrics and logs.
const statusClientLeft = 499

// clientLeft reports whether a request has failed because its client closed the connection.
func clientLeft(r *http.Request, err error) bool {
	if err == nil || r.Context().Err() == nil {
		return false
	}
	closedByServer := httpconn.Of(r) != nil && httpconn.Context(r).Err() != nil
	return errors.Is(err, context.Canceled) && !closedByServer
}

// checkInitialData returns an error for a request that uses keys, unless the cluster is known to have all its initial
// data. A node knows that only once it has joined.
func (s *Server) checkInitialData(needs auth.Permission) error {
	usesKeys := needs&(auth.Read|auth.Write) != 0
	if !usesKeys || s.service.AwaitedData() == nil {
		return nil
	}
	s.awaitJoin()
	return s.service.AwaitedData()
}

// serve runs the checks that all routes share, and then calls the request's handler.
func (s *Server) serve(w *response, r *http.Request) error {
	pages := w.route.cors
	pages.setHeaders(w, r) // This comes first, so that a page can read every error.
	if err := checkFraming(w, r); err != nil {
		return err
	}
	if err := s.checkBrowser(w.route, r); err != nil {
		return err
	}
	if pages.isPreflight(r) { // Browsers send it without the token.
		return pages.answerPreflight(w, r)
	}
	var authorization string
	if s.accepts != nil {
		authorization = r.Header.Get("Authorization")
	}
	grant, err := s.authorize(w.route, authorization)
	if err != nil {
		w.route = s.noRoute() // Reveal nothing about routes to unauthenticated clients, even in metrics.
		return err
	}
	w.grant.Store(grant)
	if r.ContentLength == 0 || !hasBody(r.Method) { // readBody admits requests that have a body.
		admitted := s.enter()
		defer s.leave()
		if !admitted && !w.route.urgent {
			return s.rejectOverLimit()
		}
	}
	if r, err = withQueryKey(w, r); err != nil {
		return err
	}
	do := w.route.methods[r.Method]
	switch {
	case w.route.methods == nil:
		return noRouteError(s.routes, r)
	case do.handle == nil:
		w.Header()["Allow"] = w.route.methods.allow()
		return methodError(w.route, r)
	}
	err = cmp.Or(checkRequest(grant, w.route, do.needs, r), checkNoDatabase(w.route, r.URL))
	writes := !isRead(r.Method)
	if err == nil {
		err = checkParams(r, w.route, do.params)
	}
	if err == nil && writes && w.route.prefix != keyPrefix {
		err = s.checkWriteHeaders(r, false)
	}
	if err != nil {
		return err
	}
	guardOf(w).watch(claim{w: w, r: r, authorization: authorization, needs: do.needs})
	if !w.route.public && !w.route.urgent {
		s.service.AwaitStartup(r.Context())
		if err := s.checkInitialData(do.needs); err != nil {
			return err
		}
	}
	err = do.handle(w, r)
	if writes && do.needs == auth.Admin {
		s.logAdminRequest(grant, r, err)
		if err != nil && revocationOf(r) != nil {
			return failure{err: err, write: true} // The client must not take it for a refusal.
		}
	}
	return err
}

// logAdminRequest writes an audit log line for an admin request that succeeded or has an unknown outcome.
func (s *Server) logAdminRequest(by *auth.Grant, r *http.Request, err error) {
	what := "a client changed the cluster"
	if err != nil {
		if _, unknown := errclass.Of(err, false); !unknown {
			return
		}
		what = "a client may have changed the cluster"
	}
	fields := []any{"client", by.Client, "remote", r.RemoteAddr, "method", r.Method, "uri", loggedURI(r)}
	s.logger.Info(what, append(fields, forwarded.LogFields(r.Header)...)...)
}

// hasBody reports whether the handlers of a method read a body.
func hasBody(method string) bool {
	return method == http.MethodPut || method == http.MethodPost || method == http.MethodPatch
}

// enter counts a request as in flight, and reports whether it is within the limit. The caller must call leave in
// either case. A request with a body enters only once the body has arrived.
func (s *Server) enter() bool { return s.inFlight.Add(1) <= int64(s.limits.InFlight) }

func (s *Server) leave() { s.inFlight.Add(-1) }

// rejectOverLimit counts a request that exceeds the in-flight limit, and returns the error for it.
func (s *Server) rejectOverLimit() error {
	s.service.Top.TurnedAway.Add(1)
	return errTooMany
}

// errTooMany is returned when the limit of requests in flight is reached.
var errTooMany = validate.Errorf(client.ErrOverloaded, "too many requests in flight")

// response wraps an http.ResponseWriter to record the request's route, permissions and status.
type response struct {
	http.ResponseWriter
	route  *route
	grant  atomic.Pointer[auth.Grant] // nil until the client is authenticated; its guard updates it
	status int                        // 0 until the response starts
	// abandoned is set if the request has failed because its client left.
	abandoned bool
}

// hasBegun reports whether the response that w writes has a status already.
func hasBegun(w http.ResponseWriter) bool { return w.(*response).status != 0 }

// WriteHeader implements http.ResponseWriter.
func (w *response) WriteHeader(status int) {
	w.status = cmp.Or(w.status, status)
	w.ResponseWriter.WriteHeader(status)
}

// Write implements http.ResponseWriter.
func (w *response) Write(p []byte) (int, error) {
	w.status = cmp.Or(w.status, http.StatusOK)
	return w.ResponseWriter.Write(p)
}

// Unwrap gives http.ResponseController access to the underlying writer.
func (w *response) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// finish records a request in the metrics and the debug log. If the handler panicked, it sends status 500, or
// aborts the connection if the response has started, so that a partial response does not look complete.
func (s *Server) finish(w *response, r *http.Request, start time.Time) {
	if p := recover(); p != nil {
		defer s.handlePanic(w, r, w.status != 0, p)
		w.status = cmp.Or(w.status, http.StatusInternalServerError)
	}
	status := cmp.Or(w.status, http.StatusOK) // what net/http sends for a handler that wrote nothing
	if w.abandoned {
		status = statusClientLeft
	}
	took := time.Since(start)
	pick(w.route.endpoints, r.Method).observe(status, took)
	if s.logger.IsDebug() {
		fields := []any{"method", shorten.Text(r.Method), "uri", loggedURI(r), "status", status, "took", took, "remote", r.RemoteAddr}
		s.logger.Debug("request", append(fields, forwarded.LogFields(r.Header)...)...)
	}
}

// handlePanic logs a handler's panic p, and fails the request. begun is true if the response has started.
func (s *Server) handlePanic(w http.ResponseWriter, r *http.Request, begun bool, p any) {
	if p == http.ErrAbortHandler { //nolint:errorlint // it is compared as net/http does
		panic(p)
	}
	s.logger.Error("handler panicked", "method", r.Method, "path", s.quotedPath(r),
		"panic", p, "stack", string(debug.Stack()))
	if begun {
		panic(http.ErrAbortHandler)
	}
	s.fail(w, r, client.ErrInternal)
}

// loggedURI returns the target of a request. That can be a whole URL, as sent to a proxy, whose credentials it omits.
func loggedURI(r *http.Request) string {
	if r.URL.User != nil {
		return shorten.Text(r.URL.RequestURI())
	}
	return shorten.Text(r.RequestURI)
}
