package txn

import (
	"context"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/work"
)

// The executor keeps a result, and the lease on its memory, until its origin acknowledges it. A large
// result for another node is only announced. The origin takes the memory for it, and then asks for one
// part after another (download.go). The executor's own node shares the result and the lease.

// replyBytes is about the most that a reply carries, unless its origin cannot ask for parts.
const replyBytes = 1 << 20

// keptResult is a result that its origin has not acknowledged.
type keptResult struct {
	result
	seq    uint64    // of the commit that logged it last, or 0 if its request wrote nothing
	logged time.Time // when that was
}

func (s *session) dropResult(id uint64) {
	s.results[id].lease.Release()
	delete(s.results, id)
}

// part returns the result that carries up to n bytes of an answer, from an offset.
func (k *keptResult) part(offset, n int) result {
	size := k.answer().Len()
	offset = min(offset, size)
	n = min(n, size-offset)
	var data Encoder
	data.Int(size)
	data.Bool(k.seq != 0)
	data.Int(offset)
	data.Int(n)
	data = k.answer().appendRange(data, offset, offset+n)
	return result{id: k.id, status: statusPart, data: data}
}

// offer returns what an origin is sent of a result without asking.
func (s *session) offer(k *keptResult, local bool) result {
	if local || s.capacity == 0 || k.status != statusDone || k.answer().Len() <= work.Free {
		return k.result
	}
	first := k.part(0, 0)
	first.times = k.times
	return first
}

// reply returns the parts that a frame asks for, and the other results that are not acknowledged.
func (s *session) reply(executor string, x *exchange) *reply {
	r, size := &reply{executor: executor, token: s.token, results: x.blocked}, 0
	for _, kept := range s.results {
		offered := s.offer(&kept, x.local)
		if size > replyBytes {
			r.more = true
			break
		}
		if r.results = append(r.results, offered); !x.local {
			size += offered.answer().Len()
		}
	}
	size = 0
	for _, wanted := range x.parts {
		if kept, ok := s.results[wanted.id]; ok && size < replyBytes {
			part := kept.part(wanted.offset, replyBytes-size)
			r.results, size = append(r.results, part), size+len(part.data)
		}
	}
	return r
}

// presence is an origin's answer to results, or to a reply without any.
type presence struct {
	alive   bool     // the executor may serve its waiters
	stopped []uint64 // except these requests, whose callers have stopped waiting
}

// push sends results to an origin. Other goroutines may call it.
func (at *endpoint) push(ctx context.Context, member string, session uint64, r *reply) presence {
	if member == at.l.node.Name() {
		return at.origin.deliver(session, r)
	}
	message := at.message(resultsMessage)
	message.Uint(session)
	message.reply(r)
	return at.l.tell(ctx, member, message).presence()
}

// truncationLimit returns the last seq whose records the journal may give up. Carrying a large result
// forward at each truncation would take longer than its download, so that holds the journal for a while.
func (c *clients) truncationLimit(seq uint64) uint64 {
	const large = 256 << 10
	for _, s := range c.sessions {
		for _, kept := range s.results {
			if kept.seq != 0 && kept.answer().Len() > large && time.Since(kept.logged) < requestTimeout {
				seq = min(seq, kept.seq-1)
			}
		}
	}
	return seq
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
