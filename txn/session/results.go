package session

import (
	"bytes"
	"time"

	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/txn/format"
)

// The executor keeps a result, and the lease on its memory, until its origin acknowledges it. A large result for
// another node is only announced, and the origin then asks for its parts. The executor's own node shares the
// result and the lease.

// replyBytes is about the most that a reply carries, unless its origin cannot ask for parts.
const replyBytes = 1 << 20

// keptResult is a result that its origin has not acknowledged.
type keptResult struct {
	format.Result
	// seq is the commit that logged the result last, at the time logged. It is 0 if the request wrote nothing.
	seq    uint64
	logged time.Time
}

func (k keptResult) committed() bool { return k.seq != 0 }

// Finish gives a request its result, and returns what its origin is sent. seq is the commit that has logged the
// result, or 0.
func (t *Table) Finish(r *Request, result format.Result, seq uint64) format.Result {
	t.remove(r)
	if result.Status == format.StatusMoved && r.Woken() { // its origin may have missed the notice
		result.Data = append(result.Data, r.Notice().Data...)
	}
	result.Lease.Set(result.Answer().Retained())
	kept := keptResult{Result: result, seq: seq}
	if kept.committed() {
		kept.logged = time.Now()
	}
	s := r.Session
	s.results[r.ID] = kept
	return kept.offer(s.Member == t.executor)
}

func (s *Session) dropResult(id uint64) {
	s.results[id].Lease.Release()
	delete(s.results, id)
}

func (s *Session) dropUncommittedResults() {
	for id, kept := range s.results {
		if !kept.committed() {
			s.dropResult(id)
		}
	}
}

// offer returns what an origin is sent of a result without asking.
func (k *keptResult) offer(local bool) format.Result {
	if local || k.Status != format.StatusDone || k.Answer().Len() <= work.Free {
		return k.Result
	}
	announcement := k.Part(k.committed(), 0, 0)
	announcement.Times = k.Times
	return announcement
}

// reply returns the results that are not acknowledged, and the parts that a frame asks for.
func (s *Session) reply(executor string, x *Exchange) *format.Reply {
	r := &format.Reply{Executor: executor, Token: s.Token, Results: x.notices}
	size := 0
	for _, kept := range s.results {
		if size > replyBytes {
			r.More = true
			break
		}
		offered := kept.offer(x.local)
		r.Results = append(r.Results, offered)
		if !x.local {
			size += offered.Answer().Len()
		}
	}
	size = 0
	for _, wanted := range x.Parts {
		if kept, ok := s.results[wanted.ID]; ok && size < replyBytes {
			part := kept.Part(kept.committed(), wanted.Offset, replyBytes-size)
			r.Results = append(r.Results, part)
			size += len(part.Data)
		}
	}
	return r
}

// TruncationLimit returns the last seq, up to the given one, whose records the journal may give up. Logging a
// large result again at each truncation would take longer than its download, so it holds the journal for a while.
func (t *Table) TruncationLimit(seq uint64) uint64 {
	const large = 256 << 10
	for _, s := range t.sessions {
		for _, kept := range s.results {
			if kept.committed() && kept.Answer().Len() > large && time.Since(kept.logged) < format.RequestTimeout {
				seq = min(seq, kept.seq-1)
			}
		}
	}
	return seq
}

// LoggedThrough returns the results that were last logged by the commits up to a seq.
func (t *Table) LoggedThrough(seq uint64) []format.LoggedResult {
	var results []format.LoggedResult
	for _, s := range t.sessions {
		for _, kept := range s.results {
			if kept.committed() && kept.seq <= seq {
				results = append(results, format.LoggedResult{Session: s.ID, Result: kept.Result})
			}
		}
	}
	return results
}

// LoggedAgain records that a commit has logged the results of LoggedThrough.
func (t *Table) LoggedAgain(results []format.LoggedResult, seq uint64) {
	for _, r := range results {
		t.sessions[r.Session].results[r.ID] = keptResult{Result: r.Result, seq: seq, logged: time.Now()}
	}
}

// Restore adds a result that an earlier executor has logged in the commit seq.
func (t *Table) Restore(logged format.LoggedResult, seq uint64, pool *work.Pool) {
	s := t.session(logged.Session)
	s.dropResult(logged.ID) // it may have been logged more than once
	r := logged.Result
	r.Data = bytes.Clone(r.Data)
	if len(r.Data) > work.Free {
		r.Lease = pool.Force(len(r.Data))
	}
	s.results[r.ID] = keptResult{Result: r, seq: seq, logged: time.Now()}
}
