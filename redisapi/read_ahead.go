package redisapi

import (
	"slices"

	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/service"
)

// Scripts, transactions and commands of different classes cannot share a batch, so each would wait for the one
// before. When such a command arrives with others around it, the connection reads ahead, and divides the requests
// into the parts of a pipeline. sequence.go runs those.

const (
	// maxPipelined limits the commands that are read ahead, and maxPipelinedBytes their arguments.
	maxPipelined, maxPipelinedBytes = 2048, 256 << 10
	// maxAdopted is the length up to which a waiting batch joins the pipeline. A longer one is worth a request of its own.
	maxAdopted = 16
	// minAdoptedByLast is the length from which a batch and one last command may be worth a sequence.
	minAdoptedByLast = 3
)

// pipeline is requests that were read ahead. The first of them make up parts: commands, scripts, and transactions from
// MULTI to EXEC, each with the commands without keys that follow it.
type pipeline struct {
	c        *conn
	requests []request
	parts    []service.Part
	lengths  []int // the number of requests of each part

	// The remaining fields are used while reading. open is the next part, which has the last queued requests.
	open   service.Part
	queued int
	bytes  int          // of all arguments
	db     namespace.ID // selected after the last request
	ended  bool         // a request could not join a part
}

func (c *conn) mayStartSequence(req *request) bool {
	batch := c.batch.calls
	hasNeighbors := c.in.Buffered() > 0 || len(batch) >= minAdoptedByLast
	isRunnable := req.err == nil && !c.tx.queuing()
	if !hasNeighbors || !isRunnable || !c.needsOwnTurn(req) {
		return false
	}
	if c.in.Unauthenticated || c.subs.listens() || c.s.awaitsData() {
		return false
	}
	watches := c.session.Watched.Any() || c.exchange.watchFailed
	return !watches && !c.tracking.active.mayTrack()
}

// needsOwnTurn reports whether a request that could be in a sequence may otherwise have to wait, or make others wait.
func (c *conn) needsOwnTurn(req *request) bool {
	r := req.row
	batch := c.batch.calls
	switch {
	case len(batch) > 0 && batch[len(batch)-1].row == r:
		return false
	case r.data != nil:
		return len(batch) > 0 || r.data.Transactional(req.args)
	case r.publishes(), r.flags&deferrable != 0:
		return c.batch.isAdoptable()
	}
	return r.script != nil || r.Name == "multi"
}

// isAdoptable reports whether the commands of a batch can start a pipeline.
func (b *batch) isAdoptable() bool {
	if len(b.calls) == 0 || len(b.calls) > maxAdopted {
		return false
	}
	return !slices.ContainsFunc(b.calls, func(k call) bool { return k.err != nil || k.row.data == nil || len(k.args) > maxOps })
}

// readPipeline takes over a short batch, and reads the buffered requests up to the first that cannot join a part. An error
// ends the connection.
func (c *conn) readPipeline(req request) (*pipeline, error) {
	p := &pipeline{c: c, db: c.session.DB}
	if c.batch.isAdoptable() {
		for i := range c.batch.calls {
			p.add(request{row: c.batch.calls[i].row, args: c.batch.calls[i].args})
		}
		c.batch.reset()
	}
	p.add(req)
	for !p.ended {
		args, err := c.in.Next()
		if len(args) == 0 && !resp.Skipped(err) {
			return p, err
		}
		p.add(c.parse(args, err))
	}
	return p, nil
}

func (p *pipeline) add(req request) {
	p.requests = append(p.requests, req)
	for _, arg := range req.args {
		p.bytes += len(arg)
	}
	fits := len(req.args) <= maxOps && p.bytes <= maxPipelinedBytes && len(p.requests) <= maxPipelined
	if p.ended || req.err != nil || !fits {
		p.ended = true
		return
	}
	if p.queued > 0 {
		p.ended = !p.queue(&req)
	} else {
		p.ended = !p.join(&req)
	}
}

func (p *pipeline) callOf(req *request) service.Call {
	return service.Call{Data: req.row.data, Script: req.row.script, DB: p.db, Args: req.args}
}

// join takes the last request outside of MULTI, and reports whether it can be in a part.
func (p *pipeline) join(req *request) bool {
	call := p.callOf(req)
	switch {
	case req.row.Name == "multi":
		p.queued = 1
		return true
	case !call.Atomic():
		return p.follow(req)
	case call.Data != nil && p.c.session.Route(&service.Job{Data: call.Data, Args: req.args, MayBlock: true}) == service.Blocking:
		return false
	}
	p.parts = append(p.parts, service.Part{Calls: []service.Call{call}})
	p.lengths = append(p.lengths, 1)
	return true
}

// queue is join within MULTI.
func (p *pipeline) queue(req *request) bool {
	p.queued++
	switch call := p.callOf(req); {
	case call.Atomic():
		p.open.Calls = append(p.open.Calls, call)
		return true
	case req.row.publishes():
		p.open.Publishes = true
		return p.attach(&p.open, req)
	case req.row.Name != "exec", len(p.open.Calls) == 0, p.c.router.requestsCrossSlots(p.requests[len(p.requests)-p.queued:]):
		return false
	}
	p.parts = append(p.parts, p.open)
	p.lengths = append(p.lengths, p.queued)
	p.open = service.Part{}
	p.queued = 0
	return true
}

// follow adds a command without keys to the last part, and reports whether that is possible. A message travels with the
// part. Other commands run when the part is answered, so they must not depend on later ones, as TIME and INFO would.
func (p *pipeline) follow(req *request) bool {
	last := len(p.parts) - 1
	if last < 0 {
		return false
	}
	attached := req.row.publishes() && p.attach(&p.parts[last], req)
	if !attached && req.row.flags&deferrable == 0 {
		return false
	}
	p.db = p.c.dbAfter(p.db, req.row, req.args)
	p.parts[last].Followed = true
	p.lengths[last]++
	return true
}

// attach adds the message of a PUBLISH or SPUBLISH to a part, and reports whether that is allowed.
func (p *pipeline) attach(part *service.Part, req *request) bool {
	if p.c.s.loading() != nil || p.c.session.CheckPublish(req.args[1]) != nil {
		return false
	}
	part.Messages = append(part.Messages, messageOf(req.row, req.args))
	return true
}

// take removes up to n of the first parts, and returns their requests.
func (p *pipeline) take(n int) []request {
	n = min(n, len(p.parts))
	count := 0
	for _, length := range p.lengths[:n] {
		count += length
	}
	requests := p.requests[:count]
	p.requests = p.requests[count:]
	p.parts = p.parts[n:]
	p.lengths = p.lengths[n:]
	return requests
}
