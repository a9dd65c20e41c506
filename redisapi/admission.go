package redisapi

import (
	"errors"
	"time"

	"github.com/thunderdb/thunderdb/internal/limits/overload"
	"github.com/thunderdb/thunderdb/internal/network/socket"
	"github.com/thunderdb/thunderdb/service"
)

// Under overload, the first command on keys of an exchange waits for its turn before it is planned, so that a
// request whose client leaves has cost little. Only that command can be refused, and a later one is dropped only if
// nothing has been written. The connection then closes, so nothing runs after a gap.

// takeTurn reports whether a request may run. Otherwise the connection is closing.
func (c *conn) takeTurn(req *request) bool {
	if c.exchange.admitted || req.err != nil || c.in.Unauthenticated {
		return true
	}
	kind, gated := c.kindOf(req)
	if !gated {
		return true
	}
	c.exchange.admitted = true
	if c.session.Admission.TryTurn(kind) {
		return true
	}
	err := c.awaitTurn(kind)
	if err == nil {
		return true
	}
	if errors.Is(err, overload.ErrFull) {
		c.s.stats.rejected.Add(1)
		c.evicted.Store(true)
		c.StopReading()
	}
	c.quit.Store(true)
	return false
}

// kindOf returns the kind of a request, and false if it needs no turn.
func (c *conn) kindOf(req *request) (kind overload.Kind, gated bool) {
	switch r := req.row; {
	case c.tx.queuing():
		return overload.Transaction, r.Name == "exec"
	case r.data != nil:
		return c.session.KindOf(&service.Job{Data: r.data, Args: req.args, MayBlock: true})
	case r.script != nil:
		return overload.Script, true
	default:
		return overload.Transaction, r.Name == "multi" && c.in.Buffered() > 0 // Its EXEC may be read ahead.
	}
}

// wantsNoReply reports whether CLIENT REPLY has turned off the reply to the current command.
func (c *conn) wantsNoReply() bool { return c.repliesOff || c.skipReply || c.out.Mute }

func (c *conn) awaitTurn(kind overload.Kind) error {
	c.out.Mute = c.repliesOff // It may still be set for the previous reply.
	required := c.wantsNoReply() || c.session.Unrepeatable || len(c.batch.calls) > 0
	c.progress()
	if c.timing.expired && !required && socket.Of(c.Conn.Conn).HungUp {
		return overload.ErrAbandoned // Its writes would fail anyway.
	}
	paused, err := c.session.Admission.AwaitTurn(overload.Request{Kind: kind, Required: required})
	if !paused {
		c.timing.served = time.Now()
	}
	return err
}
