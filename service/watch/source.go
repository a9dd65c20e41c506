package watch

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
)

const (
	pollWait     = time.Second           // how long a poll waits for a hint
	lease        = 5 * time.Second       // how long a feed outlives its last call
	backupDelay  = 20 * time.Millisecond // of hints that the subscriber's own replica should give it first
	maxFeedBytes = 4 << 20               // of the hints that wait for one node
	maxPollBytes = 256 << 10
	hintOverhead = 100 // bytes
)

var errNoFeed = errors.New("the watch subscription has lapsed")

// hint says that a key may have changed.
type hint struct {
	Key []byte `json:"key"` // as stored
	// Version and Deleted describe the entry as clients would see it. Version is zero if unknown.
	Version kv.Version `json:"version"`
	Deleted bool       `json:"deleted,omitempty"`
	Evicted bool       `json:"evicted,omitempty"`
	// Unchanged is set for a new claim, which repeats the key's state.
	Unchanged bool `json:"unchanged,omitempty"`
	// FieldExpired is set for a hash that has an expired field, which no write has removed.
	FieldExpired bool `json:"field_expired,omitempty"`
	// LastValue is that of the hints that this one has replaced; see last_value.go.
	LastValue kv.Version `json:"last_value,omitzero"`
}

// request sets or edits the scopes of a feed if it has any, and otherwise polls the feed.
type request struct {
	Node   string      `json:"node"`
	Feed   uint64      `json:"feed"`
	Open   bool        `json:"open,omitempty"` // replace the node's feed
	Scopes []wireScope `json:"scopes,omitempty"`
	Add    []wireScope `json:"add,omitempty"`
	Remove []wireScope `json:"remove,omitempty"`
}

func (r *request) isPoll() bool { return !r.Open && len(r.Scopes)+len(r.Add)+len(r.Remove) == 0 }

// reply answers a poll. Hints are sent once: a node that misses a reply opens a new feed and catches up.
type reply struct {
	Hints []hint `json:"hints,omitempty"`
	More  bool   `json:"more,omitempty"`
	Lost  bool   `json:"lost,omitempty"` // the feed overflowed, or the store has lost writes
}

// feed holds the hints for one subscribing node, one per key.
type feed struct {
	id     uint64
	node   string
	wake   chan struct{} // capacity 1
	expiry *time.Timer
	delay  *time.Timer // flushes backup hints

	scopesMu sync.RWMutex // guards scopes
	scopes   index[struct{}]

	mu    sync.Mutex // guards what follows
	hints map[string]*hint
	queue []*hint
	bytes int
	lost  bool
	due   bool // a poll should not wait
}

// source is a member's side of watches: it turns local changes into hints.
type source struct {
	mu      sync.Mutex              // guards writes of feeds
	feeds   atomic.Pointer[[]*feed] // nil while nobody watches
	stopped chan struct{}
}

// Applied implements node.WatchLayer.
func (h *Hub) Applied(entries []kv.Entry, applied []kv.Applied) {
	if h.source.feeds.Load() == nil {
		return
	}
	for i := range entries {
		e := entries[i]
		if applied[i].Held.Compare(e.Version) > 0 {
			continue // superseded; a failed write, in contrast, may have been stored
		}
		c, claimed := claim.Parse(&e)
		claim.Unwrap(&e)
		if claimed {
			e = c.Entry
		}
		expired := e.Deleted && e.Expires != 0 // which watchers may not know yet
		change := hint{Key: e.Key, Version: e.Version, Deleted: e.Deleted, Unchanged: claimed && c.Seq == 0 && !expired}
		for _, f := range h.source.all() {
			if f.contains(e.Key) {
				f.add(change, f.node != h.node.Name() && h.node.HasReplica(f.node, e.Key))
			}
		}
	}
}

// Evicted implements node.WatchLayer.
func (h *Hub) Evicted(key []byte) { h.source.send(hint{Key: key, Evicted: true}) }

// Recovered reports that the local store continues without some of its writes. The subscribers catch up, which
// resyncs their prefixes.
func (h *Hub) Recovered() {
	for _, f := range h.source.all() {
		f.mu.Lock()
		f.lost = true
		f.mu.Unlock()
		f.flush()
	}
}

// FieldExpired reports a hash in the local store that has an expired field. It never blocks.
func (h *Hub) FieldExpired(key []byte) { h.source.send(hint{Key: key, FieldExpired: true}) }

// Committed reports an entry that a transaction has committed. It never blocks.
func (h *Hub) Committed(e *kv.Entry) {
	h.source.send(hint{Key: e.Key, Version: e.Version, Deleted: e.Deleted})
}

const question peer.Question[request, reply] = "watch"

// Register implements node.WatchLayer.
func (h *Hub) Register(answers peer.Answers) {
	question.Register(answers, func(ctx context.Context, req request) (reply, error) { return h.source.serve(ctx, &req) })
}

func (s *source) all() []*feed {
	if feeds := s.feeds.Load(); feeds != nil {
		return *feeds
	}
	return nil
}

func (s *source) send(h hint) {
	for _, f := range s.all() {
		if f.contains(h.Key) {
			f.add(h, false)
		}
	}
}

func (f *feed) contains(key []byte) bool {
	f.scopesMu.RLock()
	defer f.scopesMu.RUnlock()
	return f.scopes.contains(key)
}

// update applies the scopes of a request.
func (f *feed) update(req *request) {
	f.scopesMu.Lock()
	defer f.scopesMu.Unlock()
	if req.Open || len(req.Scopes) > 0 {
		f.scopes = newIndex[struct{}]()
	}
	for _, s := range slices.Concat(req.Scopes, req.Add) {
		f.scopes.add(s.scope(), struct{}{})
	}
	for _, s := range req.Remove {
		f.scopes.remove(s.scope())
	}
}

// add queues a hint. Backup hints wait, so that many share a poll.
func (f *feed) add(h hint, backup bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case !backup:
		f.due = true
		sleep.Wake(f.wake)
	case len(f.queue) == 0:
		f.delay.Reset(backupDelay)
	}
	switch old := f.hints[string(h.Key)]; {
	case old != nil && h.FieldExpired:
		old.FieldExpired = true
	case old != nil:
		if !h.Unchanged || h.Version != old.Version {
			h.FieldExpired = old.FieldExpired
			h.LastValue = old.lastValue()
			h.Key = old.Key
			h.Unchanged = false
			*old = h
		}
	case f.bytes > maxFeedBytes:
		f.lost = true
	default:
		kept := h
		kept.Key = bytes.Clone(h.Key)
		f.hints[string(h.Key)] = &kept
		f.queue = append(f.queue, &kept)
		f.bytes += len(h.Key) + hintOverhead
	}
}

func (f *feed) flush() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.due = true
	sleep.Wake(f.wake)
}

// take returns hints if they are due, or if the poll can wait no longer.
func (f *feed) take(last bool) (r reply) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.due && !last {
		return r
	}
	for before := f.bytes; len(f.queue) > 0 && before-f.bytes < maxPollBytes; f.queue = f.queue[1:] {
		h := f.queue[0]
		r.Hints = append(r.Hints, *h)
		f.queue[0] = nil
		delete(f.hints, string(h.Key))
		f.bytes -= len(h.Key) + hintOverhead
	}
	r.More = len(f.queue) > 0
	r.Lost = f.lost
	f.lost = false
	f.due = r.More
	return r
}

// replace removes the feeds that match, and adds f unless it is nil.
func (s *source) replace(matches func(*feed) bool, f *feed) {
	s.mu.Lock()
	defer s.mu.Unlock()
	feeds := slices.DeleteFunc(slices.Clone(s.all()), matches)
	if f != nil {
		feeds = append(feeds, f)
	}
	if len(feeds) == 0 {
		s.feeds.Store(nil)
		return
	}
	s.feeds.Store(&feeds)
}

func (s *source) serve(ctx context.Context, req *request) (reply, error) {
	if req.Open {
		f := &feed{id: req.Feed, node: req.Node, wake: make(chan struct{}, 1), hints: map[string]*hint{}}
		f.update(req)
		f.delay = time.AfterFunc(backupDelay, f.flush)
		f.expiry = time.AfterFunc(lease, func() { s.replace(func(old *feed) bool { return old == f }, nil) })
		s.replace(func(old *feed) bool { return old.node == req.Node }, f)
		return reply{}, nil
	}
	feeds := s.all()
	at := slices.IndexFunc(feeds, func(f *feed) bool { return f.id == req.Feed && f.node == req.Node })
	if at < 0 || !feeds[at].expiry.Reset(lease) {
		return reply{}, errNoFeed
	}
	if !req.isPoll() {
		feeds[at].update(req)
		return reply{}, nil
	}
	return s.poll(ctx, feeds[at])
}

func (s *source) poll(ctx context.Context, f *feed) (reply, error) {
	timeout := time.NewTimer(pollWait)
	defer timeout.Stop()
	for {
		if r := f.take(false); len(r.Hints) > 0 || r.Lost {
			return r, nil
		}
		select {
		case <-f.wake:
		case <-timeout.C:
			return f.take(true), nil
		case <-s.stopped:
			return reply{}, ErrStopped
		case <-ctx.Done():
			return reply{}, ctx.Err()
		}
	}
}
