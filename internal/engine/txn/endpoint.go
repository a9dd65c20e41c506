package txn

import (
	"context"
	"iter"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/vocab/claim"
)

const standByEvery = 2 * time.Second

// endpoint is one node's part in one journal: it sends requests there, and may run the executor.
type endpoint struct {
	l       *Layer
	number  claim.Journal
	headKey []byte
	prefix  []byte // of its messages
	origin  *origin
	router  router
	// deposed is set from when this node's executor has failed until its successor knows.
	deposed atomic.Bool
	// Of this node's executor; see Stats.
	claims, journalBytes, blockedKeys atomic.Int64
}

// message starts a message about the journal.
func (at *endpoint) message(kind byte) Encoder { return append(slices.Clip(at.prefix), kind) }

// preferred reports whether this node coordinates the head, which saves an executor a hop.
func (at *endpoint) preferred() bool {
	replicas := at.l.node.Replicas(at.headKey)
	return len(replicas) > 0 && replicas[0] == at.l.node.Name()
}

// endpoints creates a node's endpoints on first use, and runs them. It is safe for concurrent use.
type endpoints struct {
	l         *Layer
	created   [claim.Journals]atomic.Pointer[endpoint]
	executors atomic.Int32 // that run on this node
	calls     sync.Mutex   // see origin.mu

	mu      sync.Mutex      // guards what follows, and creation
	ctx     context.Context // nil until start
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
	at := &endpoint{l: s.l, number: j, headKey: headKeys[j]}
	if j != 0 {
		at.prefix = []byte{journalMessage, byte(j)}
	}
	at.origin, at.router = newOrigin(at, &s.calls), router{at: at, starts: make(chan *executor), stopped: make(chan struct{})}
	at.router.takeover.Store(newTakeover(""))
	if s.ended {
		at.origin.closed = true
		close(at.router.stopped)
	} else if s.ctx != nil {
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
	s.running.Go(func() { at.origin.run(ctx) })
	s.running.Go(func() { at.router.run(ctx) })
}

// wait returns when all endpoints have stopped.
func (s *endpoints) wait() {
	s.mu.Lock()
	s.ended = true
	s.mu.Unlock()
	s.running.Wait()
}

// each calls f for all endpoints at once, and waits for it.
func each(all []*endpoint, f func(i int, at *endpoint)) {
	var calls sync.WaitGroup
	for i, at := range all {
		calls.Go(func() { f(i, at) })
	}
	calls.Wait()
}

// standBy makes sure, even without requests, that some node finishes the work of an executor that
// has stopped. The first replica of each head does that. It returns when ctx ends.
func (l *Layer) standBy(ctx context.Context) {
	for sleep.For(ctx, standByEvery) {
		if l.node.Enabled(false) != nil {
			continue
		}
		l.endpoints.of(0)
		if replicated := l.placement().replicated &^ 1; replicated != 0 {
			r, _ := l.readRegistry(ctx) // the next round tries again
			for j := range (r.started & replicated).all() {
				l.endpoints.of(j)
			}
		}
		each(slices.Collect(l.endpoints.all()), func(_ int, at *endpoint) { at.standBy(ctx) })
	}
}

func (at *endpoint) standBy(ctx context.Context) {
	if at.deposed.Swap(false) {
		if _, err := at.do(ctx, Request{Program: scanProgram}); err != nil {
			at.deposed.Store(true)
		}
	}
	if at.router.active() != nil || !at.preferred() {
		return
	}
	if h, err := at.readHead(ctx); err == nil && !h.finished() {
		_, _ = at.do(ctx, Request{Program: touchProgram}) // the next round tries again
	}
}
