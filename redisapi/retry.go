package redisapi

import (
	"bytes"
	"errors"
	"time"

	"github.com/thunderdb/thunderdb/internal/network/socket"
	"github.com/thunderdb/thunderdb/service/redis/command"
)

// Clients react to a retryable error by resending the whole pipeline, including the commands that
// succeeded. So such an error only goes out if the whole pipeline is known to have changed nothing.
// Otherwise its code becomes UNAVAILABLE, which no client retries. That is decided when the replies
// are sent, because later commands matter too.
//
// RESP does not mark the end of a pipeline. It is taken to be complete if no more input is waiting,
// and it is either one command or too small to have been split in transit.

const (
	// unsplitBytes is below the usual TCP segment size and the write buffers of clients.
	unsplitBytes = 1200
	// pipelineGap is the longest pause expected between two parts of one pipeline.
	pipelineGap = time.Second
)

// exchange is the traffic since the connection last had nothing to do.
type exchange struct {
	commands       int
	received, sent int   // bytes
	watchFailed    bool  // a WATCH in it is not in effect
	admitted       bool  // its first command on keys has had its turn
	drained        bool  // all complete commands have run
	retryable      []int // offsets of retryable errors in the output buffer

	lastWrite time.Time // when the last unrepeatable exchange before this one ended
}

// fail writes an error reply.
func (c *conn) fail(err error) {
	c.s.service.Sizes.Note("redis", err)
	if errors.Is(err, errHangUp) || c.failsOver(err) {
		c.hangUp()
	}
	if !c.out.Mute && command.Retryable(err) {
		c.exchange.retryable = append(c.exchange.retryable, c.out.Buffered())
	}
	c.out.Fail(err)
}

// catchUp runs and answers all complete commands. It returns false if more input was read meanwhile.
func (c *conn) catchUp() bool {
	x := &c.exchange
	received := x.received
	c.runBatch()
	c.session.Admission.EndTurn()
	if c.backlog.overflowed && c.backlog.discarded == 0 { // before the replies prompt a new pipeline
		c.backlog.overflowed = c.inputWaits()
	}
	x.drained = true
	if c.hasLastReplies() {
		c.sendLastReplies()
	} else {
		c.out.Flush()
	}
	x.drained = false
	if x.received != received || c.backlog.discarded > 0 {
		return false
	}
	if c.in.Buffered() == 0 {
		if c.session.Unrepeatable {
			x.lastWrite = c.timing.served
		}
		*x = exchange{lastWrite: x.lastWrite}
		c.session.Unrepeatable = false
	}
	return true
}

func (c *conn) inputWaits() bool { return c.in.Buffered() > 0 || socket.Unread(c.Conn.Conn) > 0 }

// pipelineIsComplete reports whether the client's whole pipeline has been parsed, by the rule at the top of this file.
func (c *conn) pipelineIsComplete() bool {
	unsplit := c.exchange.commands == 1 || c.exchange.received < unsplitBytes
	return unsplit && !c.inputWaits()
}

// withSafeErrors returns the output buffer with retryable errors only where a retry is safe.
func (c *conn) withSafeErrors(out []byte) []byte {
	x := &c.exchange
	if len(x.retryable) == 0 {
		return out
	}
	complete := x.drained && c.pipelineIsComplete()
	var safe []byte
	from := 0
	for _, at := range x.retryable {
		end := at + bytes.IndexByte(out[at:], ' ')
		code := string(out[at:end])
		switch {
		case !complete || c.session.Unrepeatable:
			code = "-UNAVAILABLE"
		case code == "-LOADING" && time.Since(x.lastWrite) < pipelineGap:
			// This may be the tail of a pipeline. redis-py resends after LOADING in any position;
			// CLUSTERDOWN only makes clients resend if it is the first reply.
			code = "-CLUSTERDOWN"
		}
		safe = append(append(safe, out[from:at]...), code...)
		from = end
	}
	x.retryable = nil
	return append(safe, out[from:]...)
}
