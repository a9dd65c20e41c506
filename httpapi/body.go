package httpapi

import (
	"errors"
	"io"
	"net/http"
	"os"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/limits/clientmem"
	"github.com/thunderdb/thunderdb/internal/network/httpconn"
	"github.com/thunderdb/thunderdb/internal/store/validate"
)

// usualBody is the size, in bytes, that is reserved first for a body of unknown length.
const usualBody = 2 << 20

// body is a buffered request body and its memory reservation.
type body struct {
	bytes   []byte // The data read so far. The buffer may be preallocated.
	room    room
	arrived bool // The body is complete, so the request counts as in flight.
}

// grow enlarges b's buffer, up to a total of most bytes.
//
// It reserves nothing until the body outgrows clientmem.Small, so a client that announces a large body and sends
// nothing costs little. It then reserves the full size at once, because two requests with partial reservations
// could wait for each other. A body of unknown length reserves in two steps, because most are far below the
// limit.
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

// release frees a body's memory reservation, and stops counting its request as in flight.
func (s *Server) release(b *body) {
	s.memory.Free(&b.room)
	if b.arrived {
		s.leave()
	}
}

// readValue is readBody for a limit that follows from the value limit.
func (s *Server) readValue(r *http.Request, b *body, what string, limit int) error {
	err := s.readBody(r, b, what, limit)
	if errors.Is(err, client.ErrTooLarge) {
		return validate.Errorf(validate.ErrLargeValue, "%v", err)
	}
	return err
}

// readBody reads a request's whole body into b, and verifies its digest. It reuses b's buffer if that is large enough.
// A body of more than limit bytes is rejected with 413, without being read if Content-Length gives its size. The argument
// what names the body in that error. Every error is suitable for the client. The caller must release b, even after an error.
func (s *Server) readBody(r *http.Request, b *body, what string, limit int) error {
	announced := r.ContentLength
	if announced > int64(limit) {
		return validate.TooLarge(client.ErrTooLarge, what, announced, limit)
	}
	most := limit + 1 // The extra byte detects a body over the limit.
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
		return validate.TooLarge(client.ErrTooLarge, what, -1, limit)
	}
	if r.ContentLength != 0 { // serve has already counted a request without a body.
		b.arrived = true
		if !s.enter() {
			return s.rejectOverLimit()
		}
	}
	return checkDigest(r, b.bytes)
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
