package httpapi

import (
	"context"
	"net/http"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/timespan"
	"github.com/thunderdb/thunderdb/internal/network/httpconn"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/service"
)

// open starts a session for a request, and charges its memory to kept. The caller must close the session.
func (s *Server) open(w http.ResponseWriter, r *http.Request, kept *room) *service.Session {
	session := s.openWith(httpconn.Context(r), w, r, kept)
	session.Timed(r.Method, w.(*response).route.path)
	return session
}

// openWith opens a request's session under ctx. Long listings pass r.Context(), so that they stop if the client
// disconnects.
func (s *Server) openWith(ctx context.Context, w http.ResponseWriter, r *http.Request, kept *room) *service.Session {
	kept.Conn = httpconn.Of(r)
	session := s.service.Open(ctx, kept, grantOf(w))
	session.Header = r.Header
	session.Limit(s.timeLimit(r))
	return session
}

// deadline returns a context with the timeout of a request that has no session. The caller must call End.
func (s *Server) deadline(r *http.Request) *httpconn.Timeout {
	from, timeout := s.timeLimit(r)
	return httpconn.NewTimeout(httpconn.Context(r), from, timeout)
}

// timeLimit returns a request's timeout and the time from which it counts. For a request that may write, that is
// its arrival at this machine, because the process may have been paused since. For reads, from is zero.
func (s *Server) timeLimit(r *http.Request) (from time.Time, timeout time.Duration) {
	timeout = s.timeouts.Request
	if asked, err := parseTimeout(r.Header); err == nil && asked > 0 { // parseNeeds reports an invalid header.
		timeout = min(timeout, asked)
	}
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		from = httpconn.Of(r).ArrivalUnderLoad(timeout/100, s.service.Gate.ExplainsDelay)
	}
	return from, timeout
}

// parseTimeout returns the duration in the ThunderDB-Timeout header, or 0 if the header is absent.
func parseTimeout(h http.Header) (time.Duration, error) {
	given := h[requestTimeout]
	if len(given) == 0 {
		return 0, nil
	}
	timeout, err := timespan.Parse(given[0])
	if err != nil || timeout <= 0 || len(given) > 1 {
		return 0, invalid("ThunderDB-Timeout %q: want one duration above zero, such as 5s", given)
	}
	return timeout, nil
}

// latestTimestamp returns an upper bound on the timestamp of a write with the given deadline: the deadline plus
// the maximum clock skew, rounded up. Any write made after that time gets a newer version. A zero deadline is
// returned unchanged.
func latestTimestamp(deadline time.Time) time.Time {
	if deadline.IsZero() {
		return deadline
	}
	return deadline.Add(kv.MaxAhead).Truncate(time.Millisecond).Add(time.Millisecond).UTC()
}
