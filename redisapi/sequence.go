package redisapi

import (
	"time"

	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/internal/service"
)

// Scripts, transactions and commands of different classes cannot share a batch, so each would wait for the one
// before. When such a command arrives with others behind it, the connection reads ahead, and offers the
// service a whole pipeline. The executor may then run many of its jobs in one commit.

const (
	// maxPipelined limits the commands that are read ahead, and maxPipelinedBytes their arguments.
	maxPipelined, maxPipelinedBytes = 2048, 256 << 10
	// maxStalls is how often in a row a sequence may run nothing before the rest of its pipeline runs separately.
	maxStalls = 3
)

// pipeline is requests that were read ahead. The first of them make up jobs: commands, scripts, and
// transactions from MULTI to EXEC.
type pipeline struct {
	requests []request
	jobs     [][]service.Call
	lengths  []int // the number of requests of each job
}

func (c *conn) mayStartSequence(req *request) bool {
	if c.in.Buffered() == 0 || c.tx.queuing() || req.err != nil {
		return false
	}
	r := req.row
	batch := c.batch.calls
	if len(batch) > 0 && batch[len(batch)-1].row == r {
		return false
	}
	alone := r.script != nil || r.Name == "multi" || r.data != nil && (len(batch) > 0 || r.data.Transactional(req.args))
	if !alone || c.in.Unauthenticated || c.subs.listens() || c.s.awaitsData() {
		return false
	}
	watches := c.session.Watched.Any() || c.exchange.watchFailed
	return !watches && !c.tracking.active.mayTrack()
}

// readPipeline reads the buffered requests up to the first that cannot be part of a job. An error ends the connection.
func (c *conn) readPipeline(req request) (p pipeline, err error) {
	var calls []service.Call
	start, size := 0, 0 // of the next job in p.requests; of all arguments
	for {
		p.requests = append(p.requests, req)
		for _, arg := range req.args {
			size += len(arg)
		}
		if req.err != nil || len(req.args) > maxOps || size > maxPipelinedBytes || len(p.requests) > maxPipelined {
			return p, nil
		}
		r := req.row
		queued := len(p.requests) > start+1
		call := service.Call{Data: r.data, Script: r.script, DB: c.session.DB, Args: req.args}
		switch {
		case r.data != nil && !queued && c.session.Route(&service.Job{Data: r.data, Args: req.args, MayBlock: true}) == service.Blocking:
			return p, nil
		case r.Name == "exec" && c.router.requestsCrossSlots(p.requests[start:]):
			return p, nil
		case call.Atomic():
			calls = append(calls, call)
		case r.Name == "multi" && !queued, r.Name == "exec" && len(calls) > 0:
		default:
			return p, nil
		}
		if r.Name == "exec" || call.Atomic() && !queued {
			p.jobs = append(p.jobs, calls)
			p.lengths = append(p.lengths, len(p.requests)-start)
			calls = calls[len(calls):]
			start = len(p.requests)
		}
		args, err := c.in.Next()
		if len(args) == 0 && !resp.Skipped(err) {
			return p, err
		}
		req = c.parse(args, err)
	}
}

// runPipeline runs a request and those buffered behind it.
func (c *conn) runPipeline(first request) {
	p, err := c.readPipeline(first)
	for stalls := 0; len(p.jobs) > 1 && stalls < maxStalls && !c.quit.Load(); {
		if c.session.Route(&service.Job{Pipeline: p.jobs}) != service.Sequence {
			break
		}
		c.barrier()
		if c.runSequence(&p) {
			stalls = 0
		} else {
			stalls++
			c.handleAll(p.take())
		}
	}
	c.handleAll(p.requests)
	if err != nil {
		c.closeWith(err)
	}
}

// take removes the first job, and returns its requests.
func (p *pipeline) take() []request {
	requests := p.requests[:p.lengths[0]]
	p.requests, p.jobs, p.lengths = p.requests[len(requests):], p.jobs[1:], p.lengths[1:]
	return requests
}

func (c *conn) handleAll(requests []request) {
	for i := 0; i < len(requests) && !c.quit.Load(); i++ {
		c.handle(&requests[i])
	}
}

// runSequence runs and answers the first jobs of a pipeline, and reports whether there were any.
func (c *conn) runSequence(p *pipeline) bool {
	first := p.requests[0]
	began := c.begin(first.row.Name)
	c.announce(first.row, first.args)
	var replies [][]resp.Value
	err := c.session.Guard(func() (err error) {
		replies, err = c.session.RunSequence(p.jobs)
		return err
	})
	took := c.end(began)
	if err != nil {
		replies = make([][]resp.Value, len(p.jobs))
	}
	for _, encoded := range replies {
		c.answerJob(p.take(), encoded, took, err)
	}
	c.rest()
	return len(replies) > 0
}

// answerJob writes the replies to a job's requests, or err in place of its result.
func (c *conn) answerJob(requests []request, replies []resp.Value, took time.Duration, err error) {
	last := len(requests) - 1
	for i, req := range requests[:last] {
		c.s.count(req.row, took, nil)
		if i == 0 {
			c.respond(resp.OK(), nil)
		} else {
			c.respond(resp.Status("QUEUED"), nil)
		}
	}
	var reply resp.Value
	switch {
	case err != nil:
	case last == 0:
		reply = replies[0]
		err = reply.EncodedErr()
	default:
		reply = resp.Array(replies...)
	}
	c.s.count(requests[last].row, took, err)
	c.respond(reply, err)
}
