// Package session is an executor's record of its clients: a session for each origin, the state of each request,
// the waiters of each key, and the results that are not yet acknowledged. It runs no programs and does no I/O.
//
// A request is always in one [State], and only the methods of [Table] change that. Only the executor's goroutine
// may use the package, except that other goroutines wait for an [Exchange].
package session

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/invariant"
	"github.com/thunderdb/thunderdb/txn/format"
)

// Table holds all sessions of an executor.
type Table struct {
	// Recheck makes the next batch validate the keys that have waiters.
	Recheck bool

	// executor is the name of this node.
	executor string
	sessions map[uint64]*Session
	// queue has the requests that are Arrived or Queued, in order. During an attempt, it also has those that
	// the attempt has parked or detached.
	queue []*Request
	// parked has the requests that are Parked.
	parked []*Request

	// waiters has the queues of each key, by class. It has no empty ones.
	waiters map[string]map[string]*waitQueue
	// blockedBytes is the size of the waiters' leases.
	blockedBytes int
	// ready has the keys whose waiters must run in the next batch, and deferred those whose waiters run again
	// at the next recheck.
	ready, deferred map[string]bool
	// lastTicket is the highest ticket seen.
	lastTicket uint64
}

// NewTable returns an empty table for the executor on a node.
func NewTable(executor string) *Table {
	return &Table{
		executor: executor,
		sessions: map[uint64]*Session{},
		waiters:  map[string]map[string]*waitQueue{},
		ready:    map[string]bool{},
		deferred: map[string]bool{},
	}
}

// Busy reports whether a batch would have something to run.
func (t *Table) Busy() bool { return len(t.queue)+len(t.ready) > 0 }

// Queue returns the requests for the next attempt, in order. The caller must not modify the slice.
func (t *Table) Queue() []*Request { return t.queue }

// enqueue adds a client's request, unless it has a result.
func (t *Table) enqueue(r *Request) {
	s := r.Session
	if _, done := s.results[r.ID]; done {
		return
	}
	s.requests[r.ID] = r
	r.setState(Arrived)
	t.queue = append(t.queue, r)
}

// EnqueueStep adds a request that carries a step. It is not part of its session.
func (t *Table) EnqueueStep(r *Request) {
	r.setState(Queued)
	t.queue = append(t.queue, r)
}

// FinishStep ends a request that carries a step.
func (t *Table) FinishStep(r *Request) { r.setState(Finished) }

// Detach takes a request out of the batches while it runs in the background.
func (t *Table) Detach(r *Request, run Run) {
	r.setState(InBackground)
	r.run = run
}

// Park takes a request out of the batches until Unpark.
func (t *Table) Park(r *Request) {
	r.setState(Parked)
	t.parked = append(t.parked, r)
}

// Prune removes from the queue the requests that an attempt has parked or detached.
func (t *Table) Prune() {
	t.queue = slices.DeleteFunc(t.queue, func(r *Request) bool { return !r.inQueue() })
}

// RemoveDecided removes from the queue the requests that a successful attempt has decided.
func (t *Table) RemoveDecided(attempt uint64) {
	t.queue = slices.DeleteFunc(t.queue, func(r *Request) bool { return r.Decided == attempt })
}

// Unpark puts the parked requests first in the queue, so that no further lock overtakes them. It must not be
// called while an attempt executes.
func (t *Table) Unpark() {
	t.Prune()
	for _, r := range t.parked {
		r.setState(Queued)
	}
	t.queue = append(t.parked, t.queue...)
	t.parked = nil
	t.RetryDeferred()
}

// SortByTicket puts the requests that have blocked before first in the queue, oldest first.
func (t *Table) SortByTicket() {
	place := func(r *Request) uint64 { return cmp.Or(r.Ticket, math.MaxUint64) }
	slices.SortStableFunc(t.queue, func(a, b *Request) int { return cmp.Compare(place(a), place(b)) })
}

// HasTickets reports whether requests with all these tickets are here.
func (t *Table) HasTickets(tickets []uint64) bool {
	if len(tickets) == 0 {
		return true
	}
	here := map[uint64]bool{}
	for _, s := range t.sessions {
		for _, r := range s.requests {
			here[r.Ticket] = true
		}
	}
	return !slices.ContainsFunc(tickets, func(ticket uint64) bool { return !here[ticket] })
}

// Cancel fails a request through a batch, whose epoch check proves that no successor has served it.
func (t *Table) Cancel(s *Session, id uint64) {
	r := s.requests[id]
	if r != nil && r.state == Arrived {
		r.Err = format.ErrUnblocked
		return
	}
	if r != nil {
		t.withdraw(r)
	}
	t.enqueue(&Request{Request: format.Request{ID: id}, Session: s, Sent: time.Now(), Err: format.ErrUnblocked})
}

// Move fails a waiter through a batch, with an error that sends it to another journal.
func (t *Table) Move(r *Request, moved format.MovedError, now time.Time) {
	t.withdraw(r)
	t.enqueue(&Request{Request: r.Request, Session: r.Session, Sent: now, Err: moved})
}

// withdraw drops a request without a result.
func (t *Table) withdraw(r *Request) {
	isIt := func(other *Request) bool { return other == r }
	switch r.state {
	case Arrived, Queued:
		t.queue = slices.DeleteFunc(t.queue, isIt)
	case Parked:
		t.parked = slices.DeleteFunc(t.parked, isIt)
	case InBackground:
		r.run.Finish()
		t.WakeBehind(r)
	}
	t.remove(r)
}

// remove makes a request Finished, and takes it out of its session.
func (t *Table) remove(r *Request) {
	r.setState(Finished)
	t.release(r)
	delete(r.Session.requests, r.ID)
}

// release takes a request out of the wait queues, and returns its memory.
func (t *Table) release(r *Request) {
	t.removeWaiter(r)
	t.blockedBytes -= r.waitLease.Bytes()
	r.waitLease.Release()
	r.waitLease = nil
	r.argLease.Release()
	r.argLease = nil
}

// Len counts the sessions and their requests.
func (t *Table) Len() int {
	n := len(t.sessions)
	for _, s := range t.sessions {
		n += len(s.requests)
	}
	return n
}

// Check checks the invariants that hold between batches. It is for test builds.
func (t *Table) Check() {
	queued := setOf(t.queue)
	parked := setOf(t.parked)
	blockedBytes := 0
	for _, s := range t.sessions {
		arrived := 0
		for _, r := range s.requests {
			blockedBytes += r.waitLease.Bytes()
			if r.state == Arrived {
				arrived++
			}
			if parked[r] != (r.state == Parked) || queued[r] != r.inQueue() || !r.hasWhatItsStateNeeds() {
				invariant.Violated("an undecided request is where its state says",
					"request %d (%s) of %s is %v; parked: %t, queued: %t, waits: %t", r.ID, r.Program, s.Member, r.state, parked[r], queued[r], r.Waits())
			}
		}
		if s.arrived != arrived {
			invariant.Violated("a session counts its arrived requests", "it says %d for %s, which has %d", s.arrived, s.Member, arrived)
		}
	}
	if t.blockedBytes != blockedBytes {
		invariant.Violated("blockedBytes is the size of the waiters' leases", "it is %d, and they have %d", t.blockedBytes, blockedBytes)
	}
}

func (r *Request) hasWhatItsStateNeeds() bool {
	switch r.state {
	case Arrived, Queued, Parked:
		return !r.Waits()
	case InBackground:
		return r.run != nil
	case Blocked:
		return r.Waits()
	}
	return false
}

func setOf(requests []*Request) map[*Request]bool {
	set := make(map[*Request]bool, len(requests))
	for _, r := range requests {
		set[r] = true
	}
	return set
}
