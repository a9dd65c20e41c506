package httpapi

import (
	"context"
	"net/http"
	"sync/atomic"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/budget"
	"github.com/thunderdb/thunderdb/internal/clientmem"
	"github.com/thunderdb/thunderdb/internal/httpconn"
)

// What a request holds for as long as its client likes comes out of one budget,
// Config.Memory, by the rules of package clientmem: its body, its headers and half a line of a load
// until they are whole, and its answer until that is read. An answer for which there is no room is
// let go, and made again when there is.
const (
	// bodyCopies is how often a body is in memory at most: as it came, decoded, and on
	// its way to other nodes.
	bodyCopies = 3
	// headerCopies is the same of headers, of which net/http makes strings and a map, and
	// httpconn keeps what came.
	headerCopies = 4
	// streamBytes is about what a bulk load takes as long as its lines are short.
	streamBytes = 1 << 20
)

// errMemory is answered to who has waited for memory in vain.
var errMemory = &requestError{kind: client.ErrOverloaded, text: "requests in flight have reached the memory limit; retry later"}

// room is what a request has taken of the budget.
type room = clientmem.Room

// take gives a request n bytes more, and waits for them no longer than for an operation.
func (s *Server) take(ctx context.Context, r *room, n int) error {
	if !s.memory.Take(ctx, r, n) {
		return errMemory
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

// fits reports whether a request may hold n bytes in all, and takes what that needs. If
// not, they have to be let go, and afford called.
func (s *Server) fits(r *room, n int) bool {
	return n <= max(clientmem.Small, r.Taken()) || s.memory.TryTake(r, n-r.Taken())
}

// afford waits until there is room for n bytes in all, and keeps none meanwhile.
func (s *Server) afford(ctx context.Context, r *room, n int) error {
	s.memory.Free(r)
	return s.await(ctx, r, n)
}

// await is take for a request that is not in flight while it waits.
func (s *Server) await(ctx context.Context, r *room, n int) error {
	s.inFlight.Add(-1)
	defer s.inFlight.Add(1)
	return s.take(ctx, r, n)
}

// admitHeader takes room for long headers, of which net/http makes strings and a map.
func (s *Server) admitHeader(ctx context.Context, c *httpconn.Conn) (done func(), ok bool) {
	kept := &room{Conn: c}
	if s.take(ctx, kept, headerCopies*s.limits.Header) != nil {
		return nil, false
	}
	return func() { s.memory.Free(kept) }, true
}

// reading bounds what the node is reading for all requests. How much that is shows only
// when it is there. So a read takes as much of a budget as the largest value had that was
// read lately; nothing where all were clientmem.Small, as they mostly are. No client can hold it for
// long: it is given back when the node has answered.
type reading struct {
	memory   *budget.Budget
	inFlight *atomic.Int64 // Server.inFlight
	largest  *clientmem.Largest
}

// begin waits until so many values may be read, and returns what end is to be called with.
// Its error is errMemory.
func (g *reading) begin(ctx context.Context, values int) (taken int64, err error) {
	largest := g.largest.Load()
	if largest == 0 || values == 0 {
		return 0, nil
	}
	return g.take(ctx, int64(values)*largest)
}

// take is begin for so many bytes. A request that waits is not in flight, or those that read
// much would have all others refused.
func (g *reading) take(ctx context.Context, n int64) (taken int64, err error) {
	if g.memory.TryAcquire(n) {
		return n, nil
	}
	g.inFlight.Add(-1)
	defer g.inFlight.Add(1)
	if err := g.memory.Acquire(ctx, n); err != nil {
		return 0, errMemory
	}
	return n, nil
}

func (g *reading) end(taken int64) {
	if taken > 0 {
		g.memory.Release(taken)
	}
}
