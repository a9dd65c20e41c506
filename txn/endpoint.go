package txn

import (
	"context"
	"iter"
	"sync"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/txn/format"
	"github.com/thunderdb/thunderdb/txn/origin"
)

// endpoint is one node's part in one journal: it sends requests there, and may run the executor. It is safe for
// concurrent use.
type endpoint struct {
	l      *Layer
	number claim.Journal
	origin *origin.Origin
	gauges gauges
	// busy runs while this node has a batch or a background program of the journal in progress.
	busy stopwatch

	// current is this node's executor, or nil.
	current atomic.Pointer[executor]
	// starts passes a new executor to runExecutors, and stopped is closed once that has returned.
	starts  chan *executor
	stopped chan struct{}
	// resigned is when this node's executor last resigned, or nil.
	resigned atomic.Pointer[time.Time]
	// deposed is set from when this node's executor has failed until its successor knows.
	deposed atomic.Bool
	// takeoverErr is why this node has failed to become the executor. It is nil once that is no longer needed.
	takeoverErr atomic.Pointer[error]
}

// message starts a message about the journal.
func (at *endpoint) message(kind byte) Encoder { return append(format.JournalPrefix(at.number), kind) }

// push sends results to an origin. A reply without results asks whether its callers are still there.
func (at *endpoint) push(ctx context.Context, member string, sessionID uint64, reply *format.Reply) format.Presence {
	if member == at.l.node.Name() {
		return at.origin.Deliver(sessionID, reply)
	}
	message := at.message(format.ResultsMessage)
	message.Uint(sessionID)
	message.Reply(reply)
	return at.l.members.Ask(ctx, member, message).Presence()
}

// endpoints creates a node's endpoints on first use, and runs them. It is safe for concurrent use.
type endpoints struct {
	l       *Layer
	created [claim.Journals]atomic.Pointer[endpoint]
	// executors counts those that run on this node.
	executors atomic.Int32

	mu sync.Mutex // guards what follows, and the creation of endpoints
	// ctx is nil until start.
	ctx     context.Context
	ended   bool
	running sync.WaitGroup
}

func (s *endpoints) of(j claim.Journal) *endpoint {
	if at := s.created[j].Load(); at != nil {
		return at
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if at := s.created[j].Load(); at != nil {
		return at
	}
	at := &endpoint{l: s.l, number: j, starts: make(chan *executor), stopped: make(chan struct{})}
	at.origin = s.l.client.NewOrigin(j, func(ctx context.Context, message []byte) (*format.Reply, error) {
		return at.serve(ctx, message, true)
	})
	switch {
	case s.ended:
		at.origin.Refuse()
		close(at.stopped)
	case s.ctx != nil:
		s.run(at)
	}
	s.created[j].Store(at)
	return at
}

// all yields the endpoints that exist.
func (s *endpoints) all() iter.Seq[*endpoint] {
	return func(yield func(*endpoint) bool) {
		for i := range s.created {
			if at := s.created[i].Load(); at != nil && !yield(at) {
				return
			}
		}
	}
}

// start runs all present and future endpoints until ctx ends.
func (s *endpoints) start(ctx context.Context) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ctx = ctx
	for at := range s.all() {
		s.run(at)
	}
}

// run starts an endpoint's goroutines. The caller holds mu.
func (s *endpoints) run(at *endpoint) {
	ctx := s.ctx
	s.running.Go(func() { at.origin.Run(ctx) })
	s.running.Go(func() { at.runExecutors(ctx) })
}

// wait returns when all endpoints have stopped.
func (s *endpoints) wait() {
	s.mu.Lock()
	s.ended = true
	s.mu.Unlock()
	s.running.Wait()
}
