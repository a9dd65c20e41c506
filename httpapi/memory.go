package httpapi

import (
	"context"
	"net/http"

	"github.com/thunderdb/thunderdb/internal/limits/clientmem"
	"github.com/thunderdb/thunderdb/internal/network/httpconn"
	"github.com/thunderdb/thunderdb/internal/service"
)

// What a request holds for as long as its client likes comes out of one budget,
// Config.Memory, by the rules of package clientmem: its body, its headers and half a line of a load
// until they are whole. Its session holds the answer until that is read.
const (
	// bodyCopies is how often a body is in memory at most: as it came, decoded, and on
	// its way to other nodes.
	bodyCopies = 3
	// headerCopies is the same of headers, of which net/http makes strings and a map, and
	// httpconn keeps what came.
	headerCopies = 4
	// replyCopies is how often a value is in memory in a JSON response: stored, encoded, and while that grows.
	replyCopies = 3
	// streamBytes is about what a bulk load takes as long as its lines are short.
	streamBytes = 1 << 20
)

// room is what a request has taken of the budget.
type room = clientmem.Room

// take gives a request n bytes more, and waits for them no longer than for an operation.
func (s *Server) take(ctx context.Context, r *room, n int) error {
	if !s.memory.Take(ctx, r, n) {
		return service.ErrMemory
	}
	return nil
}

// reserver returns a function that takes n bytes for a request, or releases them if n is negative.
func (s *Server) reserver(r *http.Request, kept *room) func(n int) error {
	return func(n int) error {
		if n < 0 {
			s.memory.Give(kept, -n)
			return nil
		}
		return s.take(httpconn.Context(r), kept, n)
	}
}

// admitHeader takes room for long headers, of which net/http makes strings and a map.
func (s *Server) admitHeader(ctx context.Context, c *httpconn.Conn) (done func(), ok bool) {
	kept := &room{Conn: c}
	if s.take(ctx, kept, headerCopies*s.limits.Header) != nil {
		return nil, false
	}
	return func() { s.memory.Free(kept) }, true
}
