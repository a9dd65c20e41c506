package redisapi

import (
	"errors"
	"os"
	"time"
)

const (
	writeTimeout = time.Minute           // for a client to read
	readPatience = 50 * time.Millisecond // of a blocked send, before reading continues
)

// Read counts the bytes that it reads.
func (c *conn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.exchange.received += n
	c.s.stats.received.Add(int64(n))
	return n, err
}

// Write counts the bytes that it writes.
func (c *conn) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	c.s.stats.sent.Add(int64(n))
	return n, err
}

// fill waits for more input.
func (c *conn) fill() error {
	defer func() { c.in.ArgBytes = c.s.service.MaxValue() }() // it may change while the connection is idle
	size := c.in.Size()
	switch wants := c.in.Wants(); {
	case wants > size:
		size = max(wants+small, 2*size) // with room for options after a large value, which must not wait for memory again
	case wants <= small:
		size = small
	}
	if size != c.in.Size() {
		c.idleSince.Store(0) // it may wait for memory
		if err := c.resize(size); err != nil {
			if c.in.Skip(err) {
				return nil
			}
			c.closeWith(err)
			return err
		}
	}
	c.idleSince.CompareAndSwap(0, time.Now().UnixNano())
	if !c.subs.isOpen() {
		return c.in.Fill(c)
	}
	c.subs.yield()
	err := c.in.Fill(c)
	c.subs.resume()
	if err != nil {
		c.out.Flush() // the last messages
	}
	return err
}

// send writes replies to the client.
func (c *conn) send(b []byte) error {
	if c.exchange.sent == 0 && c.exchange.commands >= longPipeline && c.in.Full() {
		c.backlog.drainSocket()
	}
	c.exchange.sent += len(b)
	c.timing.silence = 0
	c.Hold(0) // a stall counts from here: the client had nothing to read before
	b = c.withSafeErrors(b)
	if c.ByTLS() { // a TLS connection cannot write again after a timeout
		return c.backlog.sendWhileReading(b, readPatience)
	}
	_ = c.SetWriteDeadline(time.Now().Add(readPatience)) // if this fails, so does Write
	n, err := c.Write(b)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return c.backlog.sendWhileReading(b[n:], 0)
	}
	return err
}
