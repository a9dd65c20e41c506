package httpapi

import (
	"errors"
	"io"
	"net/http"
	"os"

	"github.com/thunderdb/thunderdb/internal/limits/clientmem"
	"github.com/thunderdb/thunderdb/internal/network/httpconn"
	"github.com/thunderdb/thunderdb/internal/store/validate"
)

// usualBody is the first step of memory for a body of unknown length.
const usualBody = 2 << 20

// body is memory for the body of a request.
type body struct {
	bytes   []byte // what was read; its memory may be there before
	room    room
	arrived bool // it counts as in flight
}

// grow gives b more memory, for at most most bytes in all. What is above small is taken
// for all of them at once, when some of them have come: a client that announces much and
// sends nothing must not cost much, and two that have half of theirs each must not wait for
// each other. A body of unknown length takes its memory in two steps, because most are far
// below the limit.
func (s *Server) grow(r *http.Request, b *body, most int) error {
	size := min(most, max(clientmem.Small, 2*len(b.bytes)))
	if r.ContentLength < 0 && size <= usualBody {
		most = min(most, usualBody)
	}
	if more := bodyCopies*most - b.room.Taken(); size > clientmem.Small && more > 0 {
		b.room.Conn = httpconn.Of(r)
		if err := s.take(httpconn.Context(r), &b.room, more); err != nil {
			return err
		}
	}
	larger := make([]byte, len(b.bytes), size)
	copy(larger, b.bytes)
	b.bytes = larger
	return nil
}

// release is called when a request is done with its body.
func (s *Server) release(b *body) {
	s.memory.Free(&b.room)
	if b.arrived {
		s.leave()
	}
}

// readBody reads the whole body of a request into b, whose memory it uses
// where that is enough. A body above limit bytes is refused with 413, and
// before any of it is read where its length is announced; what names it there.
// Other errors are the request's, too. The caller releases b, whatever the
// error.
func (s *Server) readBody(r *http.Request, b *body, what string, limit int) error {
	announced := r.ContentLength
	if announced > int64(limit) {
		return validate.TooLarge(what, announced, limit)
	}
	most := limit + 1 // one more, to see that there is more
	if announced >= 0 {
		most = int(announced)
	}
	b.bytes = b.bytes[:0]
	for len(b.bytes) < most {
		if len(b.bytes) == cap(b.bytes) {
			if err := s.grow(r, b, most); err != nil {
				return err
			}
		}
		buf := b.bytes
		n, err := r.Body.Read(buf[len(buf):min(cap(buf), most)])
		b.bytes = buf[:len(buf)+n]
		if err == io.EOF && (announced < 0 || len(b.bytes) == most) {
			break
		}
		if err != nil && len(b.bytes) < most {
			return s.bodyError(err, len(b.bytes))
		}
	}
	if len(b.bytes) > limit {
		return validate.TooLarge(what, -1, limit)
	}
	if r.ContentLength != 0 { // else it was there before
		b.arrived = true
		if !s.enter() {
			return s.turnAway()
		}
	}
	return nil
}

// bodyError says why a body could not be read after n bytes.
func (s *Server) bodyError(err error, n int) error {
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded):
		return invalid("the body did not arrive within %v (received %d bytes)", s.timeouts.Read, n)
	case errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, io.EOF):
		return invalid("the body ended early, after %d bytes", n)
	}
	return invalid("read the body: %v", err)
}
