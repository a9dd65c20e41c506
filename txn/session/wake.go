package session

import (
	"maps"
	"slices"
)

// Wake makes the waiters of a key run in the next batch.
func (t *Table) Wake(key string) { t.ready[key] = true }

// Changed is like Wake for a key that may have no waiters.
func (t *Table) Changed(key []byte) {
	if t.Awaited(key) {
		t.Wake(string(key))
	}
}

// Defer makes the waiters of a key run at the next recheck.
func (t *Table) Defer(key string) { t.deferred[key] = true }

func (t *Table) wakeSession(s *Session) {
	for _, r := range s.requests {
		for key := range r.Keys() {
			t.Wake(key)
		}
	}
}

// Ready returns the keys whose waiters must run.
func (t *Table) Ready() []string { return slices.Collect(maps.Keys(t.ready)) }

// Served records that a batch has done the recheck, and has run the waiters of all ready keys except some.
func (t *Table) Served(except []string) {
	t.Recheck = false
	clear(t.ready)
	for _, key := range except {
		t.Wake(key)
	}
}

// RetryDeferred wakes the deferred keys.
func (t *Table) RetryDeferred() {
	maps.Copy(t.ready, t.deferred)
	clear(t.deferred)
}

// Postpone leaves all waiters to the next recheck.
func (t *Table) Postpone() {
	maps.Copy(t.deferred, t.ready)
	clear(t.ready)
	t.Recheck = false
}

// head returns the next request to run, or nil. One that runs in the background holds up those behind it.
func (q *waitQueue) head() *Request {
	for ; q.next < len(q.requests) && !q.idle; q.next++ {
		r := q.requests[q.next]
		if r.Decided == q.attempt || r.Session.Unreachable {
			continue
		}
		if r.state == InBackground {
			q.heldUp = true
			return nil
		}
		return r
	}
	return nil
}

// candidate is the head of a queue.
type candidate struct {
	queue   *waitQueue
	request *Request
}

// addCandidate adds the head of a queue, if it has one, to candidates in descending order of their tickets.
func addCandidate(candidates []candidate, q *waitQueue) []candidate {
	r := q.head()
	if r == nil {
		return candidates
	}
	at, _ := slices.BinarySearchFunc(candidates, r.Ticket, func(c candidate, ticket uint64) int { return -byTicket(c.request, ticket) })
	return slices.Insert(candidates, at, candidate{q, r})
}

// ServeWaiters calls run for the waiters of a key, oldest first, until one of each class has found nothing. run
// must decide the request for this attempt, or detach it, or else report whether it has failed instead of finding
// nothing. ServeWaiters returns false if it has stopped early because full has returned true.
func (t *Table) ServeWaiters(key string, attempt uint64, full func() bool, run func(*Request) (failed bool)) bool {
	var candidates []candidate
	for _, q := range t.waiters[key] {
		if q.attempt != attempt {
			q.attempt = attempt
			q.next = 0
		}
		q.idle = false
		candidates = addCandidate(candidates, q)
	}
	for len(candidates) > 0 {
		if full() {
			return false
		}
		oldest := candidates[len(candidates)-1]
		candidates = candidates[:len(candidates)-1]
		if r := oldest.request; oldest.queue.head() == r { // otherwise it has run as the head of another class
			failed := run(r)
			if r.Decided != attempt && r.state != InBackground {
				oldest.queue.idle = true
				if failed {
					t.Defer(key)
				}
			}
		}
		candidates = addCandidate(candidates, oldest.queue)
	}
	return true
}
