package watch

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
)

const (
	callTimeout = pollWait + 2*time.Second
	redialPause = 250 * time.Millisecond
	// maxEdits keeps the edits of a subscription within one control call.
	maxEdits = maxCoverBytes / (maxScopeKey + scopeOverhead)
)

// link is a session's subscription at one member. Hub.mu guards its fields.
type link struct {
	name   string
	stop   context.CancelFunc
	update chan struct{} // the scopes have changed; capacity 1
	acked  uint64        // the generation of the scopes that the member has
	upTo   int64         // all hints from before this time have arrived, or a catch-up is due
	gap    bool          // hints may have been missed since the session began
	down   bool          // the last call failed

	// edits has the scopes to add (true) or remove (false) at the member. If it is nil, all scopes must be sent.
	edits map[Scope]bool
}

// sendAll has the link send the whole cover.
func (l *link) sendAll() {
	l.edits = nil
	sleep.Wake(l.update)
}

// sendEdit has the link add or remove one scope.
func (l *link) sendEdit(scope Scope, add bool) {
	if l.edits == nil || len(l.edits) >= maxEdits {
		l.sendAll()
		return
	}
	l.edits[scope] = add
	sleep.Wake(l.update)
}

// nextUpdate returns the request that brings the member's scopes up to date.
func (l *link) nextUpdate(c *cover) (req request) {
	if l.edits == nil {
		req.Scopes = c.wire()
	}
	for scope, add := range l.edits {
		if add {
			req.Add = append(req.Add, scope.wire())
		} else {
			req.Remove = append(req.Remove, scope.wire())
		}
	}
	l.edits = map[Scope]bool{}
	return req
}

// updateLinks follows the ring. The caller holds Hub.mu.
func (s *session) updateLinks(ctx context.Context, now int64, first bool) {
	members, tolerated := s.node.Members()
	s.tolerated = tolerated
	for name, l := range s.links {
		if !slices.Contains(members, name) {
			l.stop()
			delete(s.links, name)
			s.loseIf(true) // its last hints are lost
			s.announce()
		}
	}
	for _, name := range members {
		if s.links[name] == nil {
			ctx, stop := context.WithCancel(ctx)
			l := &link{name: name, stop: stop, update: make(chan struct{}, 1), upTo: now, gap: !first}
			s.links[name] = l
			s.hub.running.Go(func() { s.runLink(ctx, l) })
		}
	}
}

// covered returns the time up to which a replica in every majority has sent its hints.
func (s *session) covered() int64 {
	times := make([]int64, 0, len(s.links))
	for _, l := range s.links {
		times = append(times, l.upTo)
	}
	if len(times) == 0 {
		return 0
	}
	slices.Sort(times)
	return times[min(s.tolerated, len(times)-1)]
}

// subscribed reports whether all reachable members have a generation of the scopes. The others
// cause a catch-up when they return.
func (s *session) subscribed(generation uint64) bool {
	for _, l := range s.links {
		if !l.down && l.acked < generation {
			return false
		}
	}
	return true
}

func (s *session) runLink(ctx context.Context, l *link) {
	for {
		id := rand.Uint64()
		if s.openFeed(ctx, l, id) == nil {
			group, ctx := errgroup.WithContext(ctx)
			group.Go(func() error { return s.poll(ctx, l, id) })
			group.Go(func() error { return s.resubscribe(ctx, l, id) })
			_ = group.Wait() // every failure has the same remedy
		}
		s.hub.mu.Lock()
		// If the member was the executor, a catch-up finds its claims and forces a takeover.
		s.loseIf(!l.down)
		l.down = true
		l.gap = true
		s.announce()
		s.hub.mu.Unlock()
		if !sleep.For(ctx, redialPause) {
			return
		}
	}
}

func (s *session) call(ctx context.Context, l *link, req request) (reply, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	req.Node = s.node.Name()
	if l.name == req.Node {
		return s.hub.source.serve(ctx, &req)
	}
	return question.AskNode(ctx, s.node, l.name, req)
}

// openFeed opens a feed, and then sends all scopes.
func (s *session) openFeed(ctx context.Context, l *link, id uint64) error {
	if _, err := s.call(ctx, l, request{Feed: id, Open: true}); err != nil {
		return err
	}
	s.hub.mu.Lock()
	l.edits = nil
	s.hub.mu.Unlock()
	return s.subscribe(ctx, l, id)
}

// subscribe brings the member's scopes up to date.
func (s *session) subscribe(ctx context.Context, l *link, id uint64) error {
	s.hub.mu.Lock()
	req := l.nextUpdate(&s.cover)
	generation := s.generation
	s.hub.mu.Unlock()
	if req.isPoll() { // an earlier call has sent the change
		return nil
	}
	req.Feed = id
	if _, err := s.call(ctx, l, req); err != nil {
		return err
	}
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	s.loseIf(l.gap)
	l.acked = generation
	l.down = false
	l.gap = false
	s.announce()
	return nil
}

func (s *session) resubscribe(ctx context.Context, l *link, id uint64) error {
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-l.update:
		}
		if err := s.subscribe(ctx, l, id); err != nil {
			return err
		}
	}
}

func (s *session) poll(ctx context.Context, l *link, id uint64) error {
	for ctx.Err() == nil {
		asked := s.node.Now()
		r, err := s.call(ctx, l, request{Feed: id})
		if err != nil {
			return err
		}
		s.hub.mu.Lock()
		for i := range r.Hints {
			s.hinted(&r.Hints[i], asked)
		}
		s.loseIf(r.Lost)
		if !r.More {
			l.upTo = asked
		}
		s.hub.mu.Unlock()
	}
	return ctx.Err()
}
