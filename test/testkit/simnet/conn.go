package simnet

import (
	"context"
	"io"
	"net"
	"os"
	"slices"
	"syscall"
	"time"
)

// conn is one end of a pipe.
type conn struct {
	pipe          *pipe
	net           *Network
	host          *Host
	port          uint16
	peer          *conn
	in, out       *stream
	closed        bool
	readDeadline  time.Time
	writeDeadline time.Time
}

// An attempt tries to read or write without waiting. If it transfers nothing and does not fail, it is
// repeated at retryAt, or earlier if its stream changes.
type attempt func(now time.Time) (n int, retryAt time.Time, err error)

// Read implements net.Conn.
func (c *conn) Read(b []byte) (int, error) {
	if len(b) == 0 {
		return 0, nil
	}
	return c.repeat(c.in, func(now time.Time) (int, time.Time, error) { return c.tryRead(b, now) })
}

// Write implements net.Conn.
func (c *conn) Write(b []byte) (int, error) {
	for written := 0; written < len(b); {
		n, err := c.repeat(c.out, func(now time.Time) (int, time.Time, error) { return c.tryWrite(b[written:], now) })
		written += n
		if err != nil {
			return written, err
		}
	}
	return len(b), nil
}

// repeat waits until an attempt has transferred some bytes or failed.
func (c *conn) repeat(s *stream, try attempt) (int, error) {
	for {
		c.net.mu.Lock()
		n, retryAt, err := try(time.Now())
		if n > 0 || err != nil {
			c.net.mu.Unlock()
			return n, err
		}
		changed := s.changed.next()
		c.net.mu.Unlock()
		_ = sleepUntil(context.Background(), retryAt, changed) // It fails only if its context is done.
	}
}

// tryRead is an attempt to read.
func (c *conn) tryRead(b []byte, now time.Time) (int, time.Time, error) {
	s := c.in
	switch {
	case c.closed:
		return 0, never, net.ErrClosed
	case c.net.paused[c.host.name] && !c.host.crashed:
		return 0, never, nil
	case expired(c.readDeadline, now):
		return 0, never, os.ErrDeadlineExceeded
	case c.host.crashed, s.wasReset && !s.stalled():
		return 0, never, syscall.ECONNRESET
	case s.stalled(), len(s.queue) == 0:
		return 0, c.readDeadline, nil
	}
	p := &s.queue[0]
	switch {
	case p.held && c.net.paused[s.from], s.link.exceedsMTU(p.data):
		return 0, c.readDeadline, nil
	case now.Before(p.arrives):
		return 0, earlier(p.arrives, c.readDeadline), nil
	case p.lost:
		c.pipe.reset()
		return 0, never, syscall.ETIMEDOUT
	case p.eof:
		return 0, never, io.EOF
	}
	n := copy(b, p.data)
	p.data = p.data[n:]
	s.queuedBytes -= n
	if len(p.data) == 0 {
		s.queue = s.queue[1:]
	}
	s.changed.notify()
	return n, never, nil
}

// tryWrite is an attempt to write. It does not wait for a pause to end, because the writer may hold a
// mutex. The packet is held instead.
func (c *conn) tryWrite(b []byte, now time.Time) (int, time.Time, error) {
	s := c.out
	switch {
	case c.closed:
		return 0, never, net.ErrClosed
	case expired(c.writeDeadline, now):
		return 0, never, os.ErrDeadlineExceeded
	case c.host.crashed, s.wasReset && !c.in.stalled(), s.readerGone && c.peerResponds():
		return 0, never, syscall.ECONNRESET
	case s.wasReset: // A cut hides the reset from this end.
		return 0, c.writeDeadline, nil
	case s.queuedBytes >= c.net.window:
		return 0, c.writeDeadline, nil
	}
	n := min(len(b), c.net.window-s.queuedBytes)
	if s.uplink.rate > 0 && n > smallWrite {
		if at := s.nextSegmentAt(); now.Before(at) {
			return 0, earlier(at, c.writeDeadline), nil
		}
		n = min(n, segmentBytes)
	}
	s.send(c.net, now, packet{data: slices.Clone(b[:n])})
	return n, never, nil
}

// peerResponds reports whether the other host would answer a packet with a reset.
func (c *conn) peerResponds() bool {
	bothOpen := c.out.link.cut == Open && c.in.link.cut == Open
	return bothOpen && !c.in.stalled() && !c.net.paused[c.peer.host.name]
}

// Close implements net.Conn. Bytes that were written before are still delivered.
func (c *conn) Close() error {
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	if c.closed {
		return net.ErrClosed
	}
	c.closed = true
	if !c.out.wasReset {
		c.out.send(c.net, time.Now(), packet{eof: true})
	}
	c.in.readerGone = true
	c.in.discard()
	c.pipe.notify()
	if c.pipe.client.closed && c.pipe.server.closed {
		delete(c.net.conns, c.pipe)
	}
	return nil
}

// SetDeadline implements net.Conn.
func (c *conn) SetDeadline(t time.Time) error {
	return c.setDeadlines(t, &c.readDeadline, &c.writeDeadline)
}

// SetReadDeadline implements net.Conn.
func (c *conn) SetReadDeadline(t time.Time) error { return c.setDeadlines(t, &c.readDeadline) }

// SetWriteDeadline implements net.Conn.
func (c *conn) SetWriteDeadline(t time.Time) error { return c.setDeadlines(t, &c.writeDeadline) }

// setDeadlines takes the network's mu itself.
func (c *conn) setDeadlines(t time.Time, deadlines ...*time.Time) error {
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	if c.closed {
		return net.ErrClosed
	}
	for _, deadline := range deadlines {
		*deadline = t
	}
	c.pipe.notify()
	return nil
}

// LocalAddr implements net.Conn.
func (c *conn) LocalAddr() net.Addr { return c.host.addr(c.port) }

// RemoteAddr implements net.Conn.
func (c *conn) RemoteAddr() net.Addr { return c.peer.LocalAddr() }
