package txn

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"
)

// sessionTimeout is how long the executor keeps the results and waiters of a silent origin.
const sessionTimeout = 30 * time.Second

// clients is the executor's state of all origins.
type clients struct {
	sessions map[uint64]*session
	queue    []*request            // to run, in order
	waiters  map[string][]*request // by stored key, in the order of their tickets
	ready    map[string]bool       // keys whose waiters must run again
	deferred map[string]bool       // the same, at the next recheck
	recheck  bool                  // the next batch validates the keys that have waiters
	ticket   uint64                // the last one
}

// session is the state of one origin.
type session struct {
	id, token uint64
	member    string
	frame     uint64 // the highest number seen
	heard     time.Time
	// unreachable suspends its waiters until its next frame.
	unreachable bool
	requests    map[uint64]*request // queued or blocked
	results     map[uint64]keptResult
	queued      int
	exchange    *exchange // waits until queued is 0
}

// keptResult is a result that its origin has not acknowledged.
type keptResult struct {
	result
	seq uint64 // of the commit that logged it last, or 0 if its request wrote nothing
}

// request is a transaction at the executor.
type request struct {
	wireRequest
	session  *session
	deadline time.Time
	keys     []string // that it is blocked on
	err      error    // if set, it does not run again, and fails with this
	// settled is the attempt that has decided it.
	settled uint64
}

func newClients() clients {
	return clients{sessions: map[uint64]*session{}, waiters: map[string][]*request{}, ready: map[string]bool{}, deferred: map[string]bool{}}
}

func (c *clients) busy() bool { return len(c.queue)+len(c.ready) > 0 }

func (c *clients) session(id uint64) *session {
	s := c.sessions[id]
	if s == nil {
		s = &session{id: id, token: rand.Uint64() | 1, heard: time.Now(), requests: map[uint64]*request{}, results: map[uint64]keptResult{}}
		c.sessions[id] = s
	}
	return s
}

// accept takes in a frame.
func (e *executor) accept(x *exchange) {
	c, now := &e.clients, time.Now()
	s := c.session(x.session)
	if x.token != s.token || x.number <= s.frame {
		// The origin may have been to a successor, which would outdate the results that were not committed.
		s.token = rand.Uint64() | 1
		maps.DeleteFunc(s.results, func(_ uint64, kept keptResult) bool { return kept.seq == 0 })
		x.reply = &reply{executor: e.l.node.Name(), token: s.token, ignored: true}
		close(x.done)
		return
	}
	if s.exchange != nil { // its origin has given up on it
		s.exchange.err = uncertain(context.Canceled)
		close(s.exchange.done)
	}
	s.member, s.frame, s.heard, s.exchange = x.member, x.number, now, x
	if s.unreachable {
		s.unreachable = false
		for _, r := range s.requests {
			c.wake(r)
		}
	}
	for _, id := range x.acks {
		delete(s.results, id)
	}
	for i := range x.requests {
		w := &x.requests[i]
		if r := s.requests[w.id]; r != nil && r.keys != nil {
			x.blocked = append(x.blocked, r.notice())
		} else if r == nil {
			c.enqueue(&request{wireRequest: *w, session: s, deadline: now.Add(w.left)})
		}
	}
	for _, id := range x.cancels {
		c.cancel(s, id)
	}
}

// enqueue adds a request unless it has a result.
func (c *clients) enqueue(r *request) {
	s := r.session
	if _, done := s.results[r.id]; !done {
		s.requests[r.id], c.queue = r, append(c.queue, r)
		s.queued++
	}
}

// cancel fails a request through a batch, whose epoch check proves that no successor has served it.
func (c *clients) cancel(s *session, id uint64) {
	r := s.requests[id]
	if r == nil || r.keys != nil {
		c.unblock(r)
		r = &request{wireRequest: wireRequest{id: id}, session: s}
		c.enqueue(r)
	}
	r.err = ErrUnblocked
}

// notice returns the result that tells an origin what to resend to another executor.
func (r *request) notice() result {
	var data Encoder
	data.Uint(r.ticket)
	data.List(r.args)
	return result{id: r.id, status: statusBlocked, data: data}
}

// block makes a request wait for keys. Tickets follow the clock, so they keep their order across executors.
func (c *clients) block(r *request, keys []string, now int64) {
	if r.ticket == 0 {
		c.ticket = max(c.ticket+1, uint64(now)<<16)
		r.ticket = c.ticket
	}
	r.keys = keys
	for _, key := range keys {
		at, _ := slices.BinarySearchFunc(c.waiters[key], r.ticket, func(w *request, ticket uint64) int { return cmp.Compare(w.ticket, ticket) })
		c.waiters[key] = slices.Insert(c.waiters[key], at, r)
	}
	if x := r.session.exchange; x != nil {
		x.blocked = append(x.blocked, r.notice())
	}
}

func (c *clients) unblock(r *request) {
	if r == nil {
		return
	}
	for _, key := range r.keys {
		switch waiters, at := c.waiters[key], slices.Index(c.waiters[key], r); {
		case len(waiters) == 1:
			delete(c.waiters, key)
		case at == 0:
			waiters[0], c.waiters[key] = nil, waiters[1:]
		default:
			c.waiters[key] = slices.Delete(waiters, at, at+1)
		}
	}
	r.keys = nil
}

func (c *clients) wake(r *request) {
	for _, key := range r.keys {
		c.ready[key] = true
	}
}

// expire drops the sessions that have been silent for long.
func (c *clients) expire(now time.Time) {
	for id, s := range c.sessions {
		if s.queued == 0 && now.Sub(s.heard) > sessionTimeout {
			for _, r := range s.requests {
				c.unblock(r)
			}
			delete(c.sessions, id)
		}
	}
}

// reply returns the results that the origin has not acknowledged.
func (s *session) reply(executor string) *reply {
	r, size := &reply{executor: executor, token: s.token, results: make([]result, 0, len(s.results))}, 0
	for _, kept := range s.results {
		if size += len(kept.data); size > MaxReplyBytes && len(r.results) > 0 {
			r.more = true
			break
		}
		r.results = append(r.results, kept.result)
	}
	return r
}

// answerFrames replies to the frames whose requests are all decided.
func (e *executor) answerFrames() {
	for _, s := range e.clients.sessions {
		if x := s.exchange; x != nil && s.queued == 0 {
			x.reply, s.exchange, s.heard = s.reply(e.l.node.Name()), nil, time.Now()
			x.reply.results = append(x.blocked, x.reply.results...)
			close(x.done)
		}
	}
}

// push sends results to an origin, and reports whether it is alive. Other goroutines may call it.
func (l *Layer) push(ctx context.Context, member string, session uint64, r *reply) bool {
	message := Encoder{resultsMessage}
	message.Uint(session)
	message.reply(r)
	return l.tell(ctx, member, message).Bool()
}

// failAll answers the frames in progress. doubtful says that a commit has an unknown outcome.
func (c *clients) failAll(cause error, doubtful bool) {
	for _, s := range c.sessions {
		x := s.exchange
		if x == nil {
			continue
		}
		x.err, s.exchange = notApplied(fmt.Errorf("run a transaction: %v", cause)), nil //nolint:errorlint // its class must not travel
		committed := slices.ContainsFunc(x.requests, func(r wireRequest) bool { return s.results[r.id].seq != 0 })
		if doubtful || committed {
			x.err = uncertain(cause)
		}
		close(x.done)
	}
}

// carried returns the committed results whose records the journal is about to give up.
func (c *clients) carried(j *journal) (results []loggedResult) {
	if j.keysThrough == j.savedThrough {
		return nil
	}
	for _, s := range c.sessions {
		for _, kept := range s.results {
			if kept.seq != 0 && kept.seq <= j.keysThrough {
				results = append(results, loggedResult{s.id, kept.result})
			}
		}
	}
	return results
}
