package redisapi

import (
	"errors"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/service"
)

// This file offers the service the parts of a whole pipeline. The executor may then run many of them in one commit.

const (
	// maxStalls is how often in a row a sequence may run nothing before the rest of its pipeline runs separately.
	maxStalls = 3
	// minProgress is the number of parts from which a sequence makes up for a stall after it.
	minProgress = 4
)

// runPipeline runs a request and those around it.
func (c *conn) runPipeline(first request) {
	p, err := c.readPipeline(first)
	afterStall := 1 // how many parts then run separately
	for stalls := 0; len(p.parts) > 1 && stalls < maxStalls && !c.quit.Load(); {
		parts := p.beforeLarge()
		if len(parts) < 2 || c.session.Route(&service.Job{Pipeline: parts}) != service.Sequence {
			c.handleAll(p.take(len(parts) + 1))
			continue
		}
		c.barrier()
		answered, stalled := c.runSequence(p, parts)
		if stalled {
			stalls++
			c.handleAll(p.take(afterStall))
			afterStall *= 2
			continue
		}
		stalls = 0
		if answered >= minProgress {
			afterStall = 1
		}
	}
	c.handleAll(p.requests)
	if err != nil {
		c.closeWith(err)
	}
}

// beforeLarge returns the parts before the first one that is known to use a large value.
func (p *pipeline) beforeLarge() []service.Part {
	if first := slices.IndexFunc(p.parts, func(part service.Part) bool { return part.Large }); first >= 0 {
		return p.parts[:first]
	}
	return p.parts
}

func (c *conn) handleAll(requests []request) {
	for i := 0; i < len(requests) && !c.quit.Load(); i++ {
		c.handle(&requests[i])
	}
}

// runSequence sends the first parts of a pipeline, and answers those that have run. It has stalled if it has neither
// answered any, nor found large values.
func (c *conn) runSequence(p *pipeline, parts []service.Part) (answered int, stalled bool) {
	first := p.requests[0]
	began := c.begin(first.row.Name)
	c.announce(first.row, first.args)
	var results []service.PartResult
	err := c.session.Guard(func() (err error) {
		results, err = c.session.RunSequence(parts)
		return err
	})
	took := c.end(began)
	defer c.rest()
	if errors.Is(err, service.ErrLargeValues) {
		return 0, false
	}
	if err != nil {
		results = make([]service.PartResult, len(parts))
	}
	for _, result := range results {
		answer := partAnswer{c: c, PartResult: result, err: err, took: took}
		answer.write(p.take(1))
	}
	return len(results), len(results) == 0
}

// partAnswer is what remains to be written of a part's result, or the error in its place.
type partAnswer struct {
	service.PartResult
	err  error
	c    *conn
	took time.Duration
}

// write answers the requests of the part.
func (a *partAnswer) write(requests []request) {
	if requests[0].row.Name == "multi" {
		exec := slices.IndexFunc(requests, func(req request) bool { return req.row.Name == "exec" })
		a.writeMulti(requests[:exec+1])
		requests = requests[exec+1:]
	}
	for _, req := range requests {
		if req.row.flags&deferrable != 0 {
			a.c.dispatch(req.row, req.args)
		} else if a.err != nil {
			a.respond(req.row, resp.Value{}, a.err)
		} else {
			reply := a.next(req.row)
			a.respond(req.row, reply, reply.EncodedErr())
			a.c.s.stats.countGet(req.row, reply)
		}
	}
}

// writeMulti answers the requests from MULTI to EXEC.
func (a *partAnswer) writeMulti(requests []request) {
	last := len(requests) - 1
	a.respond(requests[0].row, resp.OK(), nil)
	var replies []resp.Value
	for _, req := range requests[1:last] {
		a.respond(req.row, resp.Status("QUEUED"), nil)
		if a.err == nil {
			replies = append(replies, a.next(req.row))
		}
	}
	a.respond(requests[last].row, resp.Array(replies...), a.err)
}

// next removes and returns the reply to the next command, which has a row.
func (a *partAnswer) next(r *row) resp.Value {
	if r.publishes() {
		receivers := a.Receivers[0]
		a.Receivers = a.Receivers[1:]
		return resp.Int(receivers)
	}
	reply := a.Replies[0]
	a.Replies = a.Replies[1:]
	return reply
}

func (a *partAnswer) respond(r *row, reply resp.Value, err error) {
	a.c.s.count(r, a.took, err)
	a.c.respond(reply, err)
}
