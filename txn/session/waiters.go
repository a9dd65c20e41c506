package session

import (
	"cmp"
	"iter"
	"maps"
	"slices"

	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/txn/format"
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

// Size returns about how much memory a blocked request takes.
func (b *Block) Size() int {
	const queueBytes = 512 // for a wait queue and the key's slot
	size := format.ListBytes(b.Args)
	for _, key := range b.Keys {
		size += queueBytes + 3*len(key)
	}
	return size
}

// waitQueue is the requests of one class that wait for a key, in the order of their tickets.
type waitQueue struct {
	key, class string
	requests   []*Request
	// heldUp is set if the key may have something for the requests behind one that runs in the background.
	heldUp bool

	// attempt is the one that next and idle belong to.
	attempt uint64
	// next is the index of the first request that the attempt has not decided or skipped.
	next int
	// idle is set if a request has found nothing since the key was last written.
	idle bool
}

// Block makes a request wait for keys, and returns the notice for its origin. The lease, which may be nil, covers
// its memory. Tickets follow the clock, so waiters keep their order across executors.
func (t *Table) Block(r *Request, block *Block, lease *work.Lease, now int64) format.Result {
	r.setState(Blocked)
	t.release(r)
	lease.Set(block.Size())
	lease.Pin()
	r.waitLease = lease
	t.blockedBytes += lease.Bytes()

	if r.Ticket == 0 {
		r.Ticket = max(t.lastTicket+1, uint64(now)<<16)
	}
	t.lastTicket = max(t.lastTicket, r.Ticket)
	r.Args = format.CloneList(block.Args)
	t.addWaiter(r, block)

	notice := r.Notice()
	if s := r.Session; s.exchange != nil {
		s.exchange.notices = append(s.exchange.notices, notice)
	} else {
		s.unnoticed = append(s.unnoticed, r.ID)
	}
	return notice
}

// KeepWaiting returns a waiter from a background run that has not served it. With retry, the waiters that it has
// held up run at the next recheck.
func (t *Table) KeepWaiting(r *Request, retry bool) {
	r.setState(Blocked)
	if retry {
		r.resumeQueues(t.deferred)
	}
}

// WakeBehind wakes the waiters that a request has held up while it ran in the background.
func (t *Table) WakeBehind(r *Request) { r.resumeQueues(t.ready) }

func (r *Request) resumeQueues(keys map[string]bool) {
	for _, q := range r.queues {
		if q.heldUp {
			q.heldUp = false
			keys[q.key] = true
		}
	}
}

func byTicket(r *Request, ticket uint64) int { return cmp.Compare(r.Ticket, ticket) }

func (t *Table) addWaiter(r *Request, block *Block) {
	seen := make(map[*waitQueue]bool, len(block.Keys))
	for i, key := range block.Keys {
		q := t.waitQueue(string(key), block.Classes[i])
		if seen[q] {
			continue
		}
		seen[q] = true
		at, _ := slices.BinarySearchFunc(q.requests, r.Ticket, byTicket)
		q.requests = slices.Insert(q.requests, at, r)
		r.queues = append(r.queues, q)
	}
}

// waitQueue returns a queue, which it creates on first use.
func (t *Table) waitQueue(key, class string) *waitQueue {
	if t.waiters[key] == nil {
		t.waiters[key] = map[string]*waitQueue{}
	}
	q := t.waiters[key][class]
	if q == nil {
		q = &waitQueue{key: key, class: class}
		t.waiters[key][class] = q
	}
	return q
}

func (t *Table) removeWaiter(r *Request) {
	for _, q := range r.queues {
		from, _ := slices.BinarySearchFunc(q.requests, r.Ticket, byTicket)
		at := from + slices.Index(q.requests[from:], r)
		switch {
		case len(q.requests) == 1:
			delete(t.waiters[q.key], q.class)
			if len(t.waiters[q.key]) == 0 {
				delete(t.waiters, q.key)
			}
		case at == 0: // the usual case takes constant time
			q.requests[0] = nil
			q.requests = q.requests[1:]
		default:
			q.requests = slices.Delete(q.requests, at, at+1)
		}
	}
	r.queues = nil
}

// Keys yields the keys that a request waits for.
func (r *Request) Keys() iter.Seq[string] {
	return func(yield func(string) bool) {
		for _, q := range r.queues {
			if !yield(q.key) {
				return
			}
		}
	}
}

// WaitsFor reports whether a request waits for a key.
func (r *Request) WaitsFor(key []byte) bool {
	return slices.ContainsFunc(r.queues, func(q *waitQueue) bool { return q.key == string(key) })
}

// BlockedBytes returns the memory that is leased for waiters.
func (t *Table) BlockedBytes() int { return t.blockedBytes }

// Awaited reports whether a key has waiters.
func (t *Table) Awaited(key []byte) bool { return len(t.waiters[string(key)]) > 0 }

// AwaitedKeys yields the keys that have waiters.
func (t *Table) AwaitedKeys() iter.Seq[string] { return maps.Keys(t.waiters) }

// CountAwaited counts the keys that have waiters.
func (t *Table) CountAwaited() int { return len(t.waiters) }

// Waiters returns the requests that wait for a key, each once.
func (t *Table) Waiters(key []byte) []*Request {
	var all []*Request
	seen := map[*Request]bool{}
	for _, q := range t.waiters[string(key)] {
		for _, r := range q.requests {
			if !seen[r] {
				seen[r] = true
				all = append(all, r)
			}
		}
	}
	return all
}

// OtherKeys returns the further keys that the waiters of some keys wait for.
func (t *Table) OtherKeys(keys [][]byte) [][]byte {
	var others [][]byte
	known := map[string]bool{}
	for _, key := range keys {
		known[string(key)] = true
	}
	for _, key := range keys {
		for _, r := range t.Waiters(key) {
			for other := range r.Keys() {
				if !known[other] {
					known[other] = true
					others = append(others, []byte(other))
				}
			}
		}
	}
	return others
}
