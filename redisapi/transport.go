package redisapi

import (
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/thunderdb/thunderdb/internal/base/socket"
	"github.com/thunderdb/thunderdb/internal/vocab/resp"
)

// Many clients send a whole pipeline before they read a reply. So while sending is blocked, the
// connection keeps reading, up to Server.maxPipeline. If the client still does not read, both sides
// would wait forever: the commands that have not run are then discarded and answered with an error.

const (
	writeTimeout = time.Minute           // for a client to read
	readPatience = 50 * time.Millisecond // of a blocked send, before reading continues

	// longPipeline is the number of commands in a full buffer that triggers drainSocket.
	longPipeline = 8
	// socketBytes is about the most that a client's kernel buffers.
	socketBytes = 4 << 20
)

// overflow is the state of a pipeline that exceeded the limit.
type overflow struct {
	active    bool // discard commands until the pipeline ends
	discarded int  // commands that still need their error reply
}

// maxPipeline returns how many bytes of commands may wait while their client is not reading.
func (s *Server) maxPipeline() int { return int(s.memory.Size() / 8) }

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
		if err := c.resize(size); err != nil && c.in.Skip(err) {
			return nil
		} else if err != nil {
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
		c.drainSocket()
	}
	c.exchange.sent += len(b)
	c.timing.silence = 0
	c.Hold(0) // a stall counts from here: the client had nothing to read before
	b = c.withSafeErrors(b)
	if c.ByTLS() { // a TLS connection cannot write again after a timeout
		return c.sendWhileReading(b, readPatience)
	}
	_ = c.SetWriteDeadline(time.Now().Add(readPatience)) // if this fails, so does Write
	n, err := c.Write(b)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return c.sendWhileReading(b[n:], 0)
	}
	return err
}

// drainSocket reads the available input before the first reply to a long pipeline. If the client
// has closed the connection, that reply makes its kernel drop whatever it has not yet transmitted.
func (c *conn) drainSocket() {
	for socket.Unread(c.Conn.Conn) > 0 && c.grow(min(socketBytes, c.s.maxPipeline())) {
		_ = c.SetReadDeadline(time.Now().Add(readPatience)) // a TLS record may be incomplete
		err := c.in.More(c)
		if _ = c.SetReadDeadline(time.Time{}); err != nil {
			return
		}
	}
}

// sendWhileReading writes b, and reads ahead if that takes longer than patience.
func (c *conn) sendWhileReading(b []byte, patience time.Duration) error {
	sent := make(chan struct{})
	var stopped sync.WaitGroup
	stopped.Add(1)
	reading := time.AfterFunc(patience, func() {
		defer stopped.Done()
		c.readAhead(sent)
	})
	_ = c.SetWriteDeadline(time.Now().Add(writeTimeout))
	_, err := c.Write(b)
	if !reading.Stop() {
		close(sent)
		_ = c.SetReadDeadline(time.Unix(1, 0)) // interrupts the read
		stopped.Wait()
		_ = c.SetReadDeadline(time.Time{})
		c.timing.served = time.Now() // waiting for the client is not a stall
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		c.StopReading()
	}
	return err
}

// readAhead reads until reading fails or sent is closed.
func (c *conn) readAhead(sent <-chan struct{}) {
	if c.in.Unauthenticated {
		return
	}
	for !c.overflow.active {
		if c.grow(c.s.maxPipeline()) {
			if c.in.More(c) != nil {
				return
			}
			continue
		}
		select {
		case <-sent: // the client was only slow
			return
		case <-time.After(c.s.service.Timeout):
			c.overflow.active = true
		}
	}
	c.discardInput()
}

// grow makes space for more input, unless limit bytes are waiting or memory is short.
func (c *conn) grow(limit int) bool {
	if !c.in.Full() {
		return true
	}
	waiting := c.in.Buffered()
	// Exceeding the limit by a quarter avoids copying a nearly full buffer for every read.
	size := max(small, min(2*waiting, limit+limit/4))
	return waiting < limit && !c.in.Unauthenticated && c.resize(size) == nil
}

// discardInput counts and drops commands until reading fails.
func (c *conn) discardInput() {
	for {
		switch args, err := c.in.Next(); {
		case len(args) > 0 || resp.Skipped(err):
			c.overflow.discarded++
		case err != nil:
			c.quit.Store(true)
			return
		case c.in.Full() && c.resize(max(small, 2*c.in.Buffered())) != nil, c.in.More(c) != nil:
			return
		}
	}
}

// rejectDiscarded answers the commands that were discarded.
func (c *conn) rejectDiscarded() {
	if c.overflow.discarded == 0 {
		return
	}
	c.tx.end() // its EXEC was probably among them
	err := resp.Error(fmt.Sprintf("ERR not executed: the pipeline exceeds the limit of %s or the node's free request memory; read replies sooner",
		humanize.IBytes(uint64(c.s.maxPipeline()))))
	for c.overflow.discarded > 0 {
		c.overflow.discarded--
		c.reject(err)
	}
}
