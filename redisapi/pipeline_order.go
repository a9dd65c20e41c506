package redisapi

import (
	"time"

	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/service"
	"github.com/thunderdb/thunderdb/service/redis/command"
)

const errClosing = resp.Error("UNAVAILABLE the command has not run, because the connection is being closed")

// pipelineOrder returns the order that the commands on a port keep.
func (s *Server) pipelineOrder(p port) service.Order {
	switch {
	case s.cfg.StrictOrder:
		return service.AcrossKeys
	case s.service.PerKeyCommands:
		return service.WithinKey
	case p.isCluster():
		return service.WithinSlot
	}
	return service.AcrossKeys
}

// orderedBatch yields the results of a batch whose commands have one key each, and keep their order. If they run in
// turn, that can take long.
type orderedBatch struct {
	c       *conn
	results *service.OrderedResults
	// calls and ops are those of the batch that have no results yet.
	calls []call
	ops   []kv.Op
	// wasClosing is set if the connection had already stopped taking commands when the batch started.
	wasClosing bool
	// flushed is when the batch last sent replies, and planned when it last planned its commands. Both begin at its start.
	flushed, planned time.Time
}

func (c *conn) startOrdered() *orderedBatch {
	b := &c.batch
	now := time.Now()
	return &orderedBatch{
		c:          c,
		results:    c.session.StartOrdered(b.ops),
		calls:      b.calls,
		ops:        b.ops,
		wasClosing: c.quit.Load(),
		flushed:    now,
		planned:    now,
	}
}

// next returns the results of the next call, which has one operation, or none if it was rejected.
func (b *orderedBatch) next(ops int) (done []kv.Op, replies []node.Reply) {
	started := len(b.ops) < len(b.c.batch.ops)
	if ops > 0 && started && b.results.Exhausted() {
		b.betweenTurns()
	}
	if ops > 0 {
		done, replies = b.results.Next()
	}
	b.calls = b.calls[1:]
	b.ops = b.ops[ops:]
	return done, replies
}

// betweenTurns does what the connection does between two batches.
func (b *orderedBatch) betweenTurns() {
	c := b.c
	if c.quit.Load() && !b.wasClosing {
		b.results.Abandon(errClosing)
		return
	}
	now := c.progress()
	if now.Sub(b.flushed) >= maxSilence {
		c.out.Flush()
		now = time.Now()
		b.flushed = now
	}
	if now.Sub(b.planned) >= time.Millisecond { // That is the precision of an expiry.
		b.renewExpiries()
		b.planned = now
	}
}

// renewExpiries plans the remaining plain writes again, because a time to live counts from now.
func (b *orderedBatch) renewExpiries() {
	ops := b.ops
	var planned []kv.Op
	for i := range b.calls {
		next := &b.calls[i]
		if next.ops > 0 && ops[0].Expires != 0 {
			planned = planned[:0]
			if b.c.session.Plan(new(command.Plan), next.row.data, next.args, &planned) == nil {
				ops[0].Expires = max(ops[0].Expires, planned[0].Expires)
			}
		}
		ops = ops[next.ops:]
	}
}
