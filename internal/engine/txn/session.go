package txn

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/work"
)

// sessionTimeout is how long the executor keeps the results and waiters of a silent origin.
const sessionTimeout = 30 * time.Second

// clients is the executor's state of all origins.
type clients struct {
	sessions     map[uint64]*session
	queue        []*request // to run, in order
	parked       []*request // to run when a lock is released
	waiters      waiters
	blockedBytes int             // of their leases
	ready        map[string]bool // keys whose waiters must run again
	deferred     map[string]bool // the same, at the next recheck
	recheck      bool            // the next batch validates the keys that have waiters
	ticket       uint64          // the last one
}

// session is the state of one origin.
type session struct {
	id, token uint64
	member    string
	capacity  int    // as in its last frame
	frame     uint64 // the highest number seen
	// silence counts periods of maintenance instead of time, because the executor may be the one that is paused.
	silence time.Duration
	// unreachable suspends its waiters until its next frame.
	unreachable bool
	requests    map[uint64]*request // without a result
	results     map[uint64]keptResult
	queued      int       // requests that hold up the reply
	unnoticed   []uint64  // requests that blocked between frames
	exchange    *exchange // waits until queued is 0
}

// request is a transaction at the executor.
type request struct {
	wireRequest
	session        *session
	sent, deadline time.Time
	maxAnswer      int
	err            error // if set, it does not run again, and fails with this
	// settled is the attempt that has decided it.
	settled uint64
	// The time of its runs that missed the cache, and of those that guessed.
	spent, guessed time.Duration
	groups         map[Group]bool // at journal 0, those that it has used, if they are several
	pulls          int            // the handoffs that it has caused
	sequence       *sequence
	times          work.Times // so far, for its result

	counted   bool         // in session.queued
	queues    []*waitQueue // in which it is blocked
	lease     *work.Lease  // for that, if it is large
	aside     *background  // its run, if that is in the background
	parked    bool
	arguments *work.Lease // if they are large, while it is parked or in the background
	step      *step       // set if it only stands for a part of a background run
}

func (r *request) waits() bool { return r.queues != nil }

// uncount lets the reply to a request's frame leave without its result.
func (r *request) uncount() {
	if r.counted {
		r.counted = false
		r.session.queued--
	}
}

func newClients() clients {
	return clients{sessions: map[uint64]*session{}, waiters: waiters{}, ready: map[string]bool{}, deferred: map[string]bool{}}
}

func (c *clients) busy() bool { return len(c.queue)+len(c.ready) > 0 }

func (c *clients) session(id uint64) *session {
	s := c.sessions[id]
	if s == nil {
		s = &session{id: id, token: rand.Uint64() | 1, requests: map[uint64]*request{}, results: map[uint64]keptResult{}}
		c.sessions[id] = s
	}
	return s
}

// accept takes in a frame.
func (e *executor) accept(x *exchange) {
	c := &e.clients
	s := c.session(x.session)
	if x.token != s.token || x.number <= s.frame {
		// The origin may have been to a successor, which would outdate the results that were not committed.
		s.token = rand.Uint64() | 1
		for id, kept := range s.results {
			if kept.seq == 0 {
				s.dropResult(id)
			}
		}
		x.reply = &reply{executor: e.l.node.Name(), token: s.token, ignored: true}
		close(x.done)
		return
	}
	if s.exchange != nil { // its origin has given up on it
		s.exchange.err = uncertain(context.Canceled)
		close(s.exchange.done)
	}
	s.member = x.member
	s.frame = x.number
	s.silence = 0
	s.exchange = x
	s.capacity = x.capacity
	if s.unreachable {
		s.unreachable = false
		for _, r := range s.requests {
			c.wake(r)
		}
	}
	for _, id := range x.acks {
		if s.results[id].lease != nil { // waiters may have lacked its memory
			c.retryDeferred()
		}
		s.dropResult(id)
	}
	for _, id := range s.unnoticed { // their notices were pushed, which is not reliable
		if r := s.requests[id]; r != nil && r.waits() {
			x.blocked = append(x.blocked, r.notice())
		}
	}
	s.unnoticed = nil
	maxAnswer := e.l.maxAnswer(s.capacity)
	for i := range x.requests {
		w := &x.requests[i]
		if r := s.requests[w.id]; r != nil && r.waits() {
			x.blocked = append(x.blocked, r.notice())
		} else if r == nil {
			c.enqueue(&request{wireRequest: *w, session: s, sent: x.sent, deadline: x.sent.Add(w.left), maxAnswer: min(maxAnswer, cmp.Or(w.maxReply, maxAnswer))})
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
		r.counted = true
		s.queued++
	}
}

// cancel fails a request through a batch, whose epoch check proves that no successor has served it.
func (c *clients) cancel(s *session, id uint64) {
	r := s.requests[id]
	if r == nil || !r.counted {
		c.withdraw(r)
		r = &request{wireRequest: wireRequest{id: id}, session: s, sent: time.Now()}
		c.enqueue(r)
	}
	r.err = ErrUnblocked
}

// withdraw drops a request that is blocked, parked or in the background. r may be nil.
func (c *clients) withdraw(r *request) {
	if r == nil {
		return
	}
	if r.aside != nil {
		r.aside.land()
		r.resume(c.ready)
	}
	isIt := func(other *request) bool { return other == r }
	if r.parked {
		c.parked = slices.DeleteFunc(c.parked, isIt)
	} else if !r.waits() && r.aside == nil {
		c.queue = slices.DeleteFunc(c.queue, isIt)
	}
	c.unblock(r)
	delete(r.session.requests, r.id)
}

// setAside takes a request out of the batches while it runs in the background.
func (c *clients) setAside(r *request, g *background) {
	r.uncount()
	r.aside = g
}

// park takes a request out of the batches until a lock is released.
func (c *clients) park(r *request) {
	r.uncount()
	r.parked, c.parked = true, append(c.parked, r)
}

// prune removes from the queue what is parked or in the background.
func (c *clients) prune() {
	c.queue = slices.DeleteFunc(c.queue, func(r *request) bool { return r.parked || r.aside != nil })
}

// unpark puts the parked requests first, so that no further lock overtakes them. It must not be called
// while a batch executes.
func (c *clients) unpark() {
	c.prune()
	for _, r := range c.parked {
		r.parked = false
	}
	c.queue, c.parked = append(c.parked, c.queue...), nil
	c.retryDeferred()
}

func (c *clients) retryDeferred() {
	maps.Copy(c.ready, c.deferred)
	clear(c.deferred)
}

// postpone leaves the waiters to the next recheck.
func (c *clients) postpone() {
	maps.Copy(c.deferred, c.ready)
	clear(c.ready)
	c.recheck = false
}

// notice returns the result that tells an origin what to resend to another executor.
func (r *request) notice() result {
	var data Encoder
	data.Uint(r.ticket)
	data.List(r.args)
	return result{id: r.id, status: statusBlocked, data: data}
}

// block makes a request wait for keys. Tickets follow the clock, so they keep their order across executors.
func (c *clients) block(r *request, block *Block, now int64) {
	if r.ticket == 0 {
		c.ticket = max(c.ticket+1, uint64(now)<<16)
		r.ticket = c.ticket
	}
	c.ticket, r.args = max(c.ticket, r.ticket), cloneAll(block.Args)
	c.waiters.add(r, block)
}

func (c *clients) unblock(r *request) {
	c.waiters.remove(r)
	c.blockedBytes -= r.lease.Bytes()
	r.lease.Release()
	r.arguments.Release()
	r.lease, r.arguments = nil, nil
}

func (c *clients) wake(r *request) {
	for _, q := range r.queues {
		c.ready[q.key] = true
	}
}

// expire ends a period of maintenance, and drops the sessions that have been silent for long.
func (c *clients) expire() {
	for _, s := range c.sessions {
		s.silence += maintainEvery
		if s.queued == 0 && s.silence > sessionTimeout {
			for _, r := range s.requests {
				c.withdraw(r)
			}
			s.release()
			delete(c.sessions, s.id)
		}
	}
}

// release returns the memory of a session that ends.
func (s *session) release() {
	for _, r := range s.requests {
		r.lease.Release()
		r.arguments.Release()
	}
	for _, kept := range s.results {
		kept.lease.Release()
	}
}

// answerFrames replies to the frames whose requests are all decided.
func (e *executor) answerFrames() {
	for _, s := range e.clients.sessions {
		if x := s.exchange; x != nil && s.queued == 0 {
			x.reply, s.exchange, s.silence = s.reply(e.l.node.Name(), x), nil, 0
			close(x.done)
		}
	}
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
