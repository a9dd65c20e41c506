package httpapi

import (
	"context"
	"net/http"

	"github.com/thunderdb/thunderdb/internal/limits/clientmem"
	"github.com/thunderdb/thunderdb/internal/network/httpconn"
	"github.com/thunderdb/thunderdb/service"
)

// Buffers whose lifetime depends on the client are charged to Config.Memory, under the rules of package
// clientmem. They hold bodies, incomplete headers and incomplete lines of a bulk load. A response is charged to
// its session until the client has read it.
const (
	// bodyCopies is the maximum number of copies of a body in memory: as received, decoded, and encoded for other
	// nodes.
	bodyCopies = 3
	// headerCopies is the memory used per byte of headers. net/http builds strings and a map from them, and
	// httpconn keeps the raw bytes.
	headerCopies = 4
	// replyCopies is the number of copies of a value needed for a JSON response: the stored value, its encoding,
	// and one more while the buffer grows.
	replyCopies = 3
	// streamBytes is the approximate memory use of a bulk load with short lines.
	streamBytes = 1 << 20
)

// room is a request's reservation in the memory budget.
type room = clientmem.Room

// take reserves n more bytes for a request, waiting at most for the request timeout.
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

// spareShare is the part of the memory for requests that all of them together may take for what they can do without.
const spareShare = 8

// spareMemory is what one request has taken of that. It never waits, so requests cannot block each other for it.
type spareMemory struct {
	server *Server
	kept   *room
	bytes  int64
}

func (m *spareMemory) take(n int) bool {
	s := m.server
	all := s.memory.Size()
	used := s.spareUsed.Add(int64(n))
	if (all > 0 && used > all/spareShare) || !s.memory.TryTake(m.kept, n) {
		s.spareUsed.Add(-int64(n))
		return false
	}
	m.bytes += int64(n)
	return true
}

// release ends the count. The memory itself is freed with the room.
func (m *spareMemory) release() { m.server.spareUsed.Add(-m.bytes) }

// admitHeader reserves the memory to parse long request headers. done releases it.
func (s *Server) admitHeader(ctx context.Context, c *httpconn.Conn) (done func(), ok bool) {
	kept := &room{Conn: c}
	if s.take(ctx, kept, headerCopies*s.limits.Header) != nil {
		return nil, false
	}
	return func() { s.memory.Free(kept) }, true
}
