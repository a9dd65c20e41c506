package peer

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
)

// A frame is a 4-byte length followed by that many bytes. It needs no type field, because clients send only
// requests and servers send only replies.

const (
	// lengthSize is the size in bytes of a frame's length prefix.
	lengthSize = 4
	// bufferSize is the size in bytes of a connection's read buffer.
	bufferSize = 64 << 10
	// keepBuffer is the capacity in bytes above which a buffer is not kept for
	// the next frame.
	keepBuffer = 2 << 20
	// growStep limits the first allocation for a frame's body, in bytes. The length prefix is not trusted, so
	// the buffer grows further only as data arrives.
	growStep = 1 << 20
	// writeStep is the number of bytes written under one deadline, which is at least half the stall timeout away.
	// It is small enough for a link as slow as timelimit.MinTransferRate.
	writeStep = 96 << 10
)

// beginFrame empties buf and leaves room for the length.
func beginFrame(buf []byte) []byte {
	return append(recycle(buf), 0, 0, 0, 0)
}

// endFrame fills in the length.
func endFrame(buf []byte) {
	binary.BigEndian.PutUint32(buf, uint32(len(buf)-lengthSize))
}

// recycle empties buf for reuse, or returns nil if it is too large to keep.
func recycle(buf []byte) []byte {
	if cap(buf) > keepBuffer {
		return nil
	}
	return buf[:0]
}

// frameSize returns the size of the next frame without consuming any input. It fails if the size exceeds limit,
// and returns io.EOF if the connection was closed between frames.
func frameSize(r *bufio.Reader, limit int) (int, error) {
	head, err := r.Peek(lengthSize)
	if err != nil {
		if len(head) > 0 && err == io.EOF {
			err = io.ErrUnexpectedEOF
		}
		return 0, err
	}
	size := int(binary.BigEndian.Uint32(head))
	if size > limit {
		return 0, fmt.Errorf("a frame of %d bytes, above the limit of %d", size, limit)
	}
	return size, nil
}

// readFrame reads the body of the next frame into buf, which it grows if necessary. It returns io.EOF if the
// connection was closed between frames.
func readFrame(r *bufio.Reader, buf []byte, limit int) ([]byte, error) {
	size, err := frameSize(r, limit)
	if err != nil {
		return nil, err
	}
	_, _ = r.Discard(lengthSize) // This cannot fail, because the bytes are buffered.
	buf = recycle(buf)
	for len(buf) < size {
		from := len(buf)
		step := min(size-from, max(growStep, from, cap(buf)-from))
		buf = slices.Grow(buf, step)[:from+step]
		if _, err := io.ReadFull(r, buf[from:]); err != nil {
			if err == io.EOF {
				err = io.ErrUnexpectedEOF
			}
			return nil, err
		}
	}
	return buf, nil
}

// hasFrame reports whether a whole frame waits in r's buffer.
func hasFrame(r *bufio.Reader) bool {
	if r.Buffered() < lengthSize {
		return false
	}
	head, _ := r.Peek(lengthSize) // This cannot fail, because the bytes are buffered.
	return uint64(r.Buffered()-lengthSize) >= uint64(binary.BigEndian.Uint32(head))
}

// maxArrival is the time allowed for receiving a frame, in addition to the time that its bytes take at
// timelimit.MinTransferRate.
const maxArrival = 30 * time.Second

// stallReader detects a sender that stalls in the middle of a frame. Between begin and end, a read fails if no
// data arrives for about the stall timeout, or if the frame is slower than maxArrival allows. Between frames
// there is no timeout. Only one goroutine may read from it.
type stallReader struct {
	net.Conn
	expect func(conn net.Conn, until time.Time) // sets the read deadline
	stall  time.Duration
	last   time.Time // maxArrival after the frame began; zero between frames
	until  time.Time // the connection's read deadline

	// Any goroutine may read these.
	inFrame  atomic.Bool
	received atomic.Int64 // bytes since begin
}

func (r *stallReader) begin() {
	r.last = time.Now().Add(maxArrival)
	r.until = time.Time{}
	r.received.Store(0)
	r.inFrame.Store(true)
}

func (r *stallReader) end() {
	r.inFrame.Store(false)
	r.last = time.Time{}
	r.expect(r.Conn, r.last)
}

func (r *stallReader) Read(p []byte) (int, error) {
	if r.last.IsZero() {
		return r.Conn.Read(p)
	}
	if now := time.Now(); r.until.Sub(now) < r.stall/2 {
		r.until = earlier(now.Add(r.stall), r.last.Add(timelimit.ForTransfer(int(r.received.Load()))))
		r.expect(r.Conn, r.until)
	}
	n, err := r.Conn.Read(p)
	r.received.Add(int64(n))
	return n, err
}

// stallWriter fails a write if the connection accepts no data for about the stall timeout. It extends the
// deadline only once half of the timeout has passed, so that small writes do not each reset a timer. It is not
// safe for concurrent use.
type stallWriter struct {
	conn  net.Conn
	stall time.Duration
	until time.Time // the connection's write deadline
}

func (w *stallWriter) Write(p []byte) (int, error) {
	done := 0
	for done < len(p) {
		if now := time.Now(); w.until.Sub(now) < w.stall/2 {
			w.until = now.Add(w.stall)
			if err := w.conn.SetWriteDeadline(w.until); err != nil {
				return done, err
			}
		}
		n, err := w.conn.Write(p[done:min(len(p), done+writeStep)])
		done += n
		if err != nil {
			return done, err
		}
	}
	return done, nil
}
