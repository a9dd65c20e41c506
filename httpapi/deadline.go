package httpapi

import (
	"context"
	"net/http"
	"time"

	"github.com/thunderdb/thunderdb/internal/network/httpconn"
	"github.com/thunderdb/thunderdb/internal/service"
	"github.com/thunderdb/thunderdb/internal/store/validate"
	"github.com/thunderdb/thunderdb/kv"
)

// open returns the session of a request, which the caller closes. kept is the request's share of memory.
func (s *Server) open(w http.ResponseWriter, r *http.Request, kept *room) *service.Session {
	session := s.openWith(httpconn.Context(r), w, r, kept)
	session.Timed(r.Method, w.(*response).route.path)
	return session
}

// openWith is open with another context. A long listing uses the request's own, which ends if the client leaves.
func (s *Server) openWith(ctx context.Context, w http.ResponseWriter, r *http.Request, kept *room) *service.Session {
	kept.Conn = httpconn.Of(r)
	session := s.service.Open(ctx, kept, grantOf(w))
	session.Limit(s.timeLimit(r))
	return session
}

// deadline returns the context of a request that does not use a session. Its caller ends it.
func (s *Server) deadline(r *http.Request) *httpconn.Timeout {
	from, timeout := s.timeLimit(r)
	return httpconn.NewTimeout(httpconn.Context(r), from, timeout)
}

// timeLimit returns a request's timeout. If the request may write, that counts from its arrival at this
// machine, because the process may have been paused since.
func (s *Server) timeLimit(r *http.Request) (from time.Time, timeout time.Duration) {
	timeout = s.timeouts.Request
	if asked, err := parseTimeout(r.Header); err == nil && asked > 0 { // checked before
		timeout = min(timeout, asked)
	}
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		from = httpconn.Of(r).ArrivalUnderLoad(timeout/100, s.service.Gate.ExplainsDelay)
	}
	return from, timeout
}

// parseTimeout returns how long a client waits for its answer, 0 where it does not
// say.
func parseTimeout(h http.Header) (time.Duration, error) {
	given := h[requestTimeout]
	if len(given) == 0 {
		return 0, nil
	}
	timeout, err := validate.ParseDuration(given[0])
	if err != nil || timeout <= 0 || len(given) > 1 {
		return 0, invalid("ThunderDB-Timeout %q: want one duration above zero, such as 5s", given)
	}
	return timeout, nil
}

// over returns when a write is over that has a deadline: what is written then is newer.
// Until its deadline it may get its stamp, from a node whose clock may be ahead.
func over(deadline time.Time) time.Time {
	if deadline.IsZero() {
		return deadline
	}
	return deadline.Add(kv.MaxAhead).Truncate(time.Millisecond).Add(time.Millisecond).UTC()
}
