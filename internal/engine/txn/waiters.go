package txn

import (
	"cmp"
	"context"
	"slices"
)

// Block describes what a request waits for.
type Block struct {
	Keys [][]byte
	// Classes has one name for each key. If a request finds nothing at a key, no other request that
	// waits there in the same class may find anything. That spares the executor from running them.
	Classes []string
	// Args replace the request's arguments.
	Args [][]byte
}

// size returns about how much memory a blocked request takes.
func (b *Block) size() (bytes int) {
	for _, key := range b.Keys {
		bytes += 2*slotBytes + 3*len(key)
	}
	return bytes + argBytes(b.Args)
}

// waitQueue is the requests of one class that wait for a key, in the order of their tickets.
type waitQueue struct {
	key, class string
	requests   []*request
	heldUp     bool // its key may have something for requests behind one that runs in the background
	// Of the attempt:
	attempt uint64
	next    int  // the index of the first request that it has not decided or skipped
	idle    bool // a request has found nothing since the key was last written
}

// waiters holds the queues by key and class.
type waiters map[string]map[string]*waitQueue

func (w waiters) any(key string) bool { return len(w[key]) > 0 }

// on returns the requests that wait for a key, each once.
func (w waiters) on(key string) (all []*request) {
	seen := map[*request]bool{}
	for _, q := range w[key] {
		for _, r := range q.requests {
			if !seen[r] {
				seen[r], all = true, append(all, r)
			}
		}
	}
	return all
}

// otherKeys returns the further keys that the waiters of some keys wait for.
func (w waiters) otherKeys(keys [][]byte) (others [][]byte) {
	known := map[string]bool{}
	for _, key := range keys {
		known[string(key)] = true
	}
	for _, key := range keys {
		for _, r := range w.on(string(key)) {
			for _, q := range r.queues {
				if !known[q.key] {
					known[q.key], others = true, append(others, []byte(q.key))
				}
			}
		}
	}
	return others
}

func byTicket(r *request, ticket uint64) int { return cmp.Compare(r.ticket, ticket) }

// add makes a request with a ticket wait.
func (w waiters) add(r *request, block *Block) {
	seen := make(map[*waitQueue]bool, len(block.Keys))
	for i, stored := range block.Keys {
		key, class := string(stored), block.Classes[i]
		if w[key] == nil {
			w[key] = map[string]*waitQueue{}
		}
		q := w[key][class]
		if q == nil {
			q = &waitQueue{key: key, class: class}
			w[key][class] = q
		}
		if !seen[q] {
			at, _ := slices.BinarySearchFunc(q.requests, r.ticket, byTicket)
			seen[q], q.requests, r.queues = true, slices.Insert(q.requests, at, r), append(r.queues, q)
		}
	}
}

func (w waiters) remove(r *request) {
	for _, q := range r.queues {
		from, _ := slices.BinarySearchFunc(q.requests, r.ticket, byTicket)
		switch at := from + slices.Index(q.requests[from:], r); {
		case len(q.requests) == 1:
			if delete(w[q.key], q.class); len(w[q.key]) == 0 {
				delete(w, q.key)
			}
		case at == 0:
			q.requests[0], q.requests = nil, q.requests[1:]
		default:
			q.requests = slices.Delete(q.requests, at, at+1)
		}
	}
	r.queues = nil
}

// enter resets what earlier attempts have left in a queue.
func (q *waitQueue) enter(attempt uint64) *waitQueue {
	if q.attempt != attempt {
		q.attempt, q.next, q.idle = attempt, 0, false
	}
	return q
}

// head returns the next request to run, or nil. One that runs in the background holds up those behind it.
func (q *waitQueue) head() *request {
	for ; q.next < len(q.requests) && !q.idle; q.next++ {
		switch r := q.requests[q.next]; {
		case r.settled == q.attempt, r.session.unreachable:
		case r.aside != nil:
			q.heldUp = true
			return nil
		default:
			return r
		}
	}
	return nil
}

// awaited appends the keys with waiters that a run has written. It skips those that the run's own
// request waits for, because taking from a key gives other waiters nothing.
func (b *batch) awaited(keys []string, tx *Tx, r *request) []string {
	for _, u := range tx.undo {
		key := u.slot.entry.Key
		if !u.slot.page && u.slot.waker == tx.id && len(b.e.clients.waiters[string(key)]) > 0 &&
			!slices.ContainsFunc(r.queues, func(q *waitQueue) bool { return q.key == string(key) }) {
			keys = append(keys, string(key))
		}
	}
	return keys
}

// serveWaiters runs the requests that are blocked on keys, as far as the batch has space for them.
func (b *batch) serveWaiters(ctx context.Context, keys []string) {
	for ; len(keys) > 0; keys = keys[1:] {
		keys = append(keys, b.serveKey(ctx, keys[0])...)
	}
}

// serveKey runs a key's waiters, oldest first, until one of each class has found nothing. It returns
// the other keys that they have written.
func (b *batch) serveKey(ctx context.Context, key string) (written []string) {
	c, attempt := &b.e.clients, b.cache.attempt
	type candidate struct {
		q *waitQueue
		r *request
	}
	var heads []candidate // in descending order of tickets
	offer := func(q *waitQueue) {
		if r := q.head(); r != nil {
			at, _ := slices.BinarySearchFunc(heads, r.ticket, func(h candidate, ticket uint64) int { return -byTicket(h.r, ticket) })
			heads = slices.Insert(heads, at, candidate{q, r})
		}
	}
	for _, q := range c.waiters[key] {
		q.enter(attempt).idle = false
		offer(q)
	}
	for len(heads) > 0 {
		if b.full() {
			b.unserved = append(b.unserved, key)
			break
		}
		h := heads[len(heads)-1]
		if heads = heads[:len(heads)-1]; h.q.head() == h.r {
			tx := b.run(ctx, h.r, true)
			if h.r.settled == attempt {
				written = b.awaited(written, tx, h.r)
			} else if h.q.idle = h.r.aside == nil; h.q.idle && tx.err != nil {
				c.deferred[key] = true
			}
		}
		offer(h.q)
	}
	return written
}

// resume adds to keys those whose waiters a request has held up while it ran in the background.
func (r *request) resume(keys map[string]bool) {
	for _, q := range r.queues {
		if q.heldUp {
			q.heldUp, keys[q.key] = false, true
		}
	}
}

// wakeExpired makes the waiters run again whose keys have expired, because some must then fail.
func (e *executor) wakeExpired(now int64) {
	for key := range e.clients.waiters {
		if s := e.cache.keys[key]; s != nil && !s.entry.Deleted && !s.entry.Live(now) {
			e.clients.ready[key] = true
		}
	}
}
