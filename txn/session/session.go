package session

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/txn/format"
)

// Session is the executor's state of one origin.
type Session struct {
	// The origin chooses ID, and the executor Token. A frame with another token is ignored.
	ID, Token uint64
	// Member is the origin's node.
	Member string
	// Unreachable suspends the session's waiters until its next frame.
	Unreachable bool

	// lastFrame is the highest number of a frame.
	lastFrame uint64
	// silence counts periods of maintenance instead of time, because the executor may be the one that is paused.
	silence time.Duration
	// requests has those without a result.
	requests map[uint64]*Request
	results  map[uint64]keptResult
	// unnoticed has the requests that have blocked since the last frame was answered.
	unnoticed []uint64
	// exchange, unless it is nil, is answered once no request is Arrived. arrived counts those.
	exchange *Exchange
	arrived  int
}

// InExchange reports whether a frame waits for its reply. Otherwise the executor must push new results.
func (s *Session) InExchange() bool { return s.exchange != nil }

// Exchange is a frame that waits for its reply.
type Exchange struct {
	*format.Frame
	// sent is when the frame left its origin.
	sent time.Time
	// local is set if the reply goes straight to this node's origin, which can share its memory.
	local bool
	// notices are for the reply.
	notices []format.Result

	// reply or err is set before done is closed.
	reply *format.Reply
	err   error
	done  chan struct{}
}

// NewExchange returns the exchange for a frame that has arrived with a context.
func NewExchange(ctx context.Context, f *format.Frame, local bool) *Exchange {
	x := &Exchange{Frame: f, sent: time.Now(), local: local, done: make(chan struct{})}
	// The peer protocol has taken the time in transit off the deadline.
	if deadline, ok := ctx.Deadline(); ok && deadline.Sub(x.sent) < f.Timeout() {
		x.sent = deadline.Add(-f.Timeout())
	}
	return x
}

// Wait returns the reply, once the executor has been given the exchange.
func (x *Exchange) Wait(ctx context.Context) (*format.Reply, error) {
	select {
	case <-x.done:
		return x.reply, x.err
	case <-ctx.Done():
		return nil, format.Uncertain(ctx.Err())
	}
}

func (x *Exchange) answer(reply *format.Reply, err error) {
	x.reply = reply
	x.err = err
	close(x.done)
}

// newToken returns a token, which is never 0.
func newToken() uint64 { return rand.Uint64() | 1 }

// session returns a session, which it creates on first use.
func (t *Table) session(id uint64) *Session {
	s := t.sessions[id]
	if s == nil {
		s = &Session{ID: id, Token: newToken(), requests: map[uint64]*Request{}, results: map[uint64]keptResult{}}
		t.sessions[id] = s
	}
	return s
}

// Accept takes in a frame, unless that is delayed or from an origin that does not know its token yet.
func (t *Table) Accept(x *Exchange) (accepted bool) {
	s := t.session(x.Session)
	if x.Token != s.Token || x.Number <= s.lastFrame {
		// The origin may have been to a successor, which would outdate the results that were not committed.
		s.Token = newToken()
		s.dropUncommittedResults()
		x.answer(&format.Reply{Executor: t.executor, Token: s.Token, Ignored: true}, nil)
		return false
	}
	if s.exchange != nil { // its origin has given up on it
		s.exchange.answer(nil, format.Uncertain(context.Canceled))
	}
	s.exchange = x
	s.Member = x.Member
	s.lastFrame = x.Number
	s.silence = 0
	if s.Unreachable {
		s.Unreachable = false
		t.wakeSession(s)
	}
	for _, id := range x.Acks {
		if s.results[id].Lease != nil { // waiters may have lacked its memory
			t.RetryDeferred()
		}
		s.dropResult(id)
	}
	for _, id := range s.unnoticed { // their notices were pushed, which is not reliable
		s.repeatNotice(id)
	}
	s.unnoticed = nil
	for i := range x.Requests {
		sent := &x.Requests[i]
		if s.requests[sent.ID] != nil {
			s.repeatNotice(sent.ID)
			continue
		}
		t.enqueue(&Request{
			Request:   *sent,
			Session:   s,
			Sent:      x.sent,
			Deadline:  x.sent.Add(sent.Left),
			MaxAnswer: min(x.Capacity, cmp.Or(sent.MaxReply, x.Capacity)),
		})
	}
	for _, id := range x.Cancels {
		t.Cancel(s, id)
	}
	return true
}

// repeatNotice adds a request's notice to the next reply, if the request waits.
func (s *Session) repeatNotice(id uint64) {
	if r := s.requests[id]; r != nil && r.Waits() {
		s.exchange.notices = append(s.exchange.notices, r.Notice())
	}
}

// AnswerEarly replies to an accepted frame before its requests have run.
func (t *Table) AnswerEarly(x *Exchange) {
	for _, r := range t.sessions[x.Session].requests {
		if r.state == Arrived {
			r.setState(Queued)
		}
	}
	t.AnswerFrames()
}

// AnswerFrames replies to the frames that wait for no request.
func (t *Table) AnswerFrames() {
	for _, s := range t.sessions {
		if x := s.exchange; x != nil && s.arrived == 0 {
			s.exchange = nil
			s.silence = 0
			x.answer(s.reply(t.executor, x), nil)
		}
	}
}

// FailFrames fails the frames in progress. doubtful says that a commit has an unknown outcome.
func (t *Table) FailFrames(cause error, doubtful bool) {
	for _, s := range t.sessions {
		x := s.exchange
		if x == nil {
			continue
		}
		s.exchange = nil
		committed := slices.ContainsFunc(x.Requests, func(r format.Request) bool { return s.results[r.ID].committed() })
		if doubtful || committed {
			x.answer(nil, format.Uncertain(cause))
		} else {
			x.answer(nil, format.NotApplied(fmt.Errorf("run a transaction: %v", cause))) //nolint:errorlint // its class must not travel
		}
	}
}

// Exchanges counts the frames in progress.
func (t *Table) Exchanges() int {
	n := 0
	for _, s := range t.sessions {
		if s.exchange != nil {
			n++
		}
	}
	return n
}

// Expire ends a period of maintenance, and drops the sessions that have been silent for long.
func (t *Table) Expire() {
	for _, s := range t.sessions {
		s.silence += format.Period
		if s.arrived > 0 || s.silence <= format.SessionTimeout {
			continue
		}
		for _, r := range s.requests {
			t.withdraw(r)
		}
		s.releaseMemory()
		delete(t.sessions, s.ID)
	}
}

// Close returns the memory of all sessions.
func (t *Table) Close() {
	for _, s := range t.sessions {
		s.releaseMemory()
	}
}

func (s *Session) releaseMemory() {
	for _, r := range s.requests {
		r.waitLease.Release()
		r.argLease.Release()
	}
	for _, kept := range s.results {
		kept.Lease.Release()
	}
}
