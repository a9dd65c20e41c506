package httpapi

import (
	"context"
	"net/http"
	"time"

	"github.com/thunderdb/thunderdb/internal/httpconn"
	"github.com/thunderdb/thunderdb/internal/validate"
	"github.com/thunderdb/thunderdb/kv"
)

// deadline returns the context of what a request asks for once. Its caller ends it.
// The time of what may change something counts from the request's arrival at this
// machine, for the process may have been stopped then, and may be at any moment.
func (s *Server) deadline(r *http.Request) *httpconn.Timeout {
	timeout := s.timeouts.Request
	if asked, err := parseTimeout(r.Header); err == nil && asked > 0 { // checked before
		timeout = min(timeout, asked)
	}
	var from time.Time
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		from = httpconn.Arrival(r, timeout/100)
	}
	return httpconn.NewTimeout(httpconn.Context(r), from, timeout)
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

// until is over of a context's deadline.
func until(ctx context.Context) time.Time {
	at, _ := ctx.Deadline()
	return over(at)
}

// over returns when a write is over that has a deadline: what is written then is newer.
// Until its deadline it may get its stamp, from a node whose clock may be ahead.
func over(deadline time.Time) time.Time {
	if deadline.IsZero() {
		return deadline
	}
	return deadline.Add(kv.MaxAhead).Truncate(time.Millisecond).Add(time.Millisecond).UTC()
}
