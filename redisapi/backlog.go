package redisapi

import (
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/internal/network/socket"
)

const (
	// longPipeline is the number of commands in a full buffer that triggers drainSocket.
	longPipeline = 8
	// socketBytes is about the most that a client's kernel buffers.
	socketBytes = 4 << 20
)

// backlog reads the commands that arrive while a connection sends its replies.
//
// Many clients send a whole pipeline before they read a reply. So while sending is blocked, the
// connection keeps reading, up to Server.maxPipeline. If the client still does not read, both sides
// would wait forever: the commands that have not run are then discarded and answered with an error.
type backlog struct {
	c          *conn
	overflowed bool // Commands are discarded until the pipeline ends.
	discarded  int  // This many commands still need their error reply.
}

// maxPipeline returns how many bytes of commands may wait while their client is not reading.
func (s *Server) maxPipeline() int { return int(s.memory.Size() / 8) }

// drainSocket reads the available input before the first reply to a long pipeline. If the client
// has closed the connection, that reply makes its kernel drop whatever it has not yet transmitted.
func (b *backlog) drainSocket() {
	for socket.Unread(b.c.Conn.Conn) > 0 && b.grow(min(socketBytes, b.c.s.maxPipeline())) {
		_ = b.c.SetReadDeadline(time.Now().Add(readPatience)) // a TLS record may be incomplete
		err := b.c.in.More(b.c)
		_ = b.c.SetReadDeadline(time.Time{})
		if err != nil {
			return
		}
	}
}

// sendWhileReading writes replies, and reads ahead if that takes longer than patience.
func (b *backlog) sendWhileReading(replies []byte, patience time.Duration) error {
	sent := make(chan struct{})
	var stopped sync.WaitGroup
	stopped.Add(1)
	reading := time.AfterFunc(patience, func() {
		defer stopped.Done()
		b.readAhead(sent)
	})
	_ = b.c.SetWriteDeadline(time.Now().Add(writeTimeout))
	_, err := b.c.Write(replies)
	if !reading.Stop() {
		close(sent)
		_ = b.c.SetReadDeadline(time.Unix(1, 0)) // interrupts the read
		stopped.Wait()
		_ = b.c.SetReadDeadline(time.Time{})
		b.c.timing.served = time.Now() // waiting for the client is not a stall
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		b.c.StopReading()
	}
	return err
}

// readAhead reads until reading fails or sent is closed.
func (b *backlog) readAhead(sent <-chan struct{}) {
	if b.c.in.Unauthenticated {
		return
	}
	for !b.overflowed {
		if b.grow(b.c.s.maxPipeline()) {
			if b.c.in.More(b.c) != nil {
				return
			}
			continue
		}
		select {
		case <-sent: // the client was only slow
			return
		case <-time.After(b.c.s.service.Timeout):
			b.overflowed = true
		}
	}
	b.discardInput()
}

// grow makes space for more input, unless limit bytes are waiting or memory is short.
func (b *backlog) grow(limit int) bool {
	if !b.c.in.Full() {
		return true
	}
	waiting := b.c.in.Buffered()
	// Exceeding the limit by a quarter avoids copying a nearly full buffer for every read.
	size := max(small, min(2*waiting, limit+limit/4))
	return waiting < limit && !b.c.in.Unauthenticated && b.c.resize(size) == nil
}

// discardInput counts and drops commands until reading fails.
func (b *backlog) discardInput() {
	for {
		switch args, err := b.c.in.Next(); {
		case len(args) > 0 || resp.Skipped(err):
			b.discarded++
		case err != nil:
			b.c.quit.Store(true)
			return
		case b.c.in.Full() && b.c.resize(max(small, 2*b.c.in.Buffered())) != nil, b.c.in.More(b.c) != nil:
			return
		}
	}
}

// rejectDiscarded answers the commands that were discarded.
func (b *backlog) rejectDiscarded() {
	if b.discarded == 0 {
		return
	}
	b.c.tx.end() // its EXEC was probably among them
	err := resp.Error(fmt.Sprintf("ERR not executed: the pipeline exceeds the limit of %s or the node's free request memory; read replies sooner",
		humanize.IBytes(uint64(b.c.s.maxPipeline()))))
	for b.discarded > 0 {
		b.discarded--
		b.c.reject(err)
	}
}
