// Package watch streams the changes of keys. Replicas send hints that name a key (source.go) to each
// node that has subscribed to it (link.go). That node reads the key with a quorum (reader.go) and
// queues its state for the local watchers (watcher.go). Listings fill gaps in the hints (catchup.go).
// Client-side caching uses the hints (tap.go) or the keys that have changed (follower.go) instead.
// See docs/design/watch.md.
package watch

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/limits/clientmem"
	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/internal/store/skew"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/peer"
)

const (
	// margin is how much older than its commit a version can be, in milliseconds.
	margin = int64(skew.CommitLag / time.Millisecond)
	// maxSilence is how long watchers wait for a node that is partitioned, in milliseconds.
	maxSilence = 10_000
	// minPause is the gap between two ticks that shows a pause of this process, in milliseconds.
	minPause = 2000

	// defaultMemory is the size of the pool of a hub that shares none with its node.
	defaultMemory = 512 << 20

	tickEvery = 100 * time.Millisecond
	pinEvery  = 15 * time.Second
	pinFor    = 75 * time.Second
)

var (
	// ErrStopped ends the watches of a node that is shutting down.
	ErrStopped = fmt.Errorf("%w: the node is shutting down", node.ErrNotReady)

	errPartitioned = fmt.Errorf("watch: too few members are reachable: %w", peer.ErrUnavailable)
)

// Node is what a Hub needs of its node; see node.WatchSubstrate.
type Node interface {
	DoAll(ctx context.Context, ops []kv.Op) []node.Reply
	List(ctx context.Context, req node.ListRequest) (node.Page, error)
	PinTombstones() (since int64, release func())
	HoldTombstones()
	peer.Carrier
	Members() (names []string, tolerated int)
	HasReplica(member string, key []byte) bool
	Flushes() [namespace.Databases]uint64
	History() (cluster string)
	LastBackdated(ctx context.Context) (int64, error)
	Evicts() bool
	Enabled() error
	Name() string
	Now() int64
}

// Hub is one node's part in watches. It is safe for concurrent use.
type Hub struct {
	// Memory is charged for the events that wait for watchers. It may be replaced before the first watch.
	Memory *clientmem.Ledger
	// NoScan says that the store cannot list its keys. It may be set before the first watch.
	NoScan bool

	node    Node
	source  source
	running sync.WaitGroup

	mu      sync.Mutex // guards what follows, and all sessions and watchers
	session *session   // nil while the node has no watchers
	stopped bool
	stats   Stats
}

// Stats describes the watches of a node, including those behind keyspace notifications and client tracking.
type Stats struct {
	Open   int
	Events int64 // puts and deletes that watchers have taken
	// MemoryWaits counts how often a watcher has had to wait for memory.
	MemoryWaits int64
	Resyncs     int64 // other than the one that starts a watch with the current state
}

// Stats returns the current counts.
func (h *Hub) Stats() Stats {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.stats
}

// New returns a hub, which must be attached before use.
func New() *Hub {
	return &Hub{Memory: clientmem.NewLedger(work.Fixed(defaultMemory)), source: source{stopped: make(chan struct{})}}
}

// Attach gives the hub its node.
func (h *Hub) Attach(n Node) { h.node = n }

// Run waits until ctx is done, and then ends all watches with ErrStopped.
func (h *Hub) Run(ctx context.Context) error {
	<-ctx.Done()
	h.mu.Lock()
	h.stopped = true
	if s := h.session; s != nil {
		s.fail(ErrStopped)
	}
	h.mu.Unlock()
	close(h.source.stopped)
	h.running.Wait()
	return nil
}

// session is the state of a hub from its first watcher until its last has left. Times are in Unix
// milliseconds.
type session struct {
	hub  *Hub
	node Node
	ctx  context.Context // ends with the session
	stop context.CancelFunc

	watchers   index[map[*Watcher]struct{}]
	taps       int    // among the watchers
	resumable  int    // the watchers for which the cluster keeps tombstones
	joined     uint64 // counts the starts and restarts of watchers
	generation uint64 // counts changes of the cover
	cover      cover

	shared  map[string]*Change    // by stored key: its latest state, if that is large and a watcher holds it
	starved map[*Watcher]struct{} // those that wait for memory

	links     map[string]*link
	tolerated int           // how many links may be down
	changed   chan struct{} // closed and replaced when a link changes

	reader
	expiries expiries
	ttlScans ttlScans
	pages    map[pageID]*sharedPage // being listed: the listing that is to follow, or nil
	flushes  [namespace.Databases]uint64
	history  Cursor // see historyOf
	// progress is the cursor: every change with an older version is in the watchers' queues.
	progress   int64
	behind     bool // hints were lost, so a catch-up is due
	relist     bool // keys without a timer may have expired
	catchingUp bool

	ticked int64
	// resumed is the end of the last pause of this process, which explains any silence before it.
	resumed int64
}

// open returns the session, which it starts if necessary. The caller holds mu.
func (h *Hub) open() *session {
	if h.session != nil {
		return h.session
	}
	ctx, stop := context.WithCancel(context.Background())
	now := h.node.Now()
	s := &session{
		hub: h, node: h.node, ctx: ctx, stop: stop, watchers: newIndex[map[*Watcher]struct{}](), links: map[string]*link{},
		changed: make(chan struct{}), reader: newReader(), expiries: expiries{at: map[string]int64{}},
		flushes: h.node.Flushes(), progress: now - margin, ticked: now,
		shared: map[string]*Change{}, starved: map[*Watcher]struct{}{}, ttlScans: ttlScans{waiting: map[*Watcher]int64{}},
		pages: map[pageID]*sharedPage{},
	}
	s.cover = newCover(s.watchers.scopes)
	h.session = s
	s.updateLinks(ctx, now, true)
	h.running.Go(func() { s.read(ctx) })
	h.running.Go(func() { s.run(ctx) })
	return s
}

func (s *session) announce() {
	close(s.changed)
	s.changed = make(chan struct{})
}

func (s *session) add(w *Watcher) {
	if s.watchers.scopes[w.Scope] == nil {
		s.watchers.add(w.Scope, map[*Watcher]struct{}{})
		s.countScope(w.Scope, 1)
	}
	s.watchers.scopes[w.Scope][w] = struct{}{}
	s.hub.stats.Open++
	if w.tap != nil {
		s.taps++
	}
	if w.holdsTombstones {
		s.resumable++
		s.node.HoldTombstones()
	}
}

// remove ends a watcher, and the session with the last one.
func (s *session) remove(w *Watcher, err error) {
	if w.err != nil {
		return
	}
	w.err = err
	s.hub.stats.Open--
	if w.holdsTombstones {
		s.resumable--
	}
	if w.tap != nil {
		s.taps--
		w.tap.Lost(true)
	}
	if w.follower != nil {
		delete(s.ttlScans.waiting, w)
		w.follower.Lost(true)
	}
	w.clear()
	w.releaseTaken()
	w.reserve(-w.reserved)
	sleep.Wake(w.wake)
	same := s.watchers.scopes[w.Scope]
	delete(same, w)
	if len(same) == 0 {
		s.watchers.remove(w.Scope)
		s.countScope(w.Scope, -1)
	}
	if len(s.watchers.scopes) == 0 {
		s.stop()
		s.hub.session = nil
	}
}

func (s *session) each(visit func(*Watcher)) {
	for _, same := range s.watchers.scopes {
		for w := range same {
			visit(w)
		}
	}
}

func (s *session) fail(err error) { s.each(func(w *Watcher) { s.remove(w, err) }) }

// run does the periodic work, and keeps tombstones for watchers that reconnect.
func (s *session) run(ctx context.Context) {
	ticker := time.NewTicker(tickEvery)
	defer ticker.Stop()
	var pinned time.Time
	for {
		if time.Since(pinned) > pinEvery {
			_, release := s.node.PinTombstones()
			pinned = time.Now()
			time.AfterFunc(pinFor, release)
		}
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			s.tick(ctx)
		}
	}
}

func (s *session) tick(ctx context.Context) {
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	if ctx.Err() != nil {
		return
	}
	now := s.node.Now()
	if now-s.ticked > minPause {
		s.resumed = now
	}
	s.ticked = now
	if s.resumable > 0 {
		s.node.HoldTombstones()
	}
	s.updateLinks(ctx, now, false)
	s.expire(now)
	s.checkHistory()
	s.checkFlushes()
	s.scanForFollowers(ctx, now)
	s.relieve()
	oldest := s.retry(now)
	switch covered := s.covered(); {
	case now-max(covered, s.resumed) > maxSilence:
		s.fail(errPartitioned)
	case s.catchingUp:
	case s.behind || s.relist:
		gap := s.behind
		s.behind = false
		s.relist = false
		s.catchingUp = true
		s.hub.running.Go(func() { s.catchUp(ctx, gap) })
	default:
		s.progress = max(s.progress, min(covered, oldest)-margin)
	}
}

// checkFlushes resyncs the watchers of flushed databases, because a flush applies no entries.
func (s *session) checkFlushes() {
	flushes := s.node.Flushes()
	if flushes == s.flushes {
		return
	}
	s.each(func(w *Watcher) {
		if w.DB == anyDB || flushes[w.DB] != s.flushes[w.DB] {
			w.restart(0)
		}
	})
	clear(s.shared)
	s.flushes = flushes
	s.seen = recent{}
	for _, d := range s.reading { // these reads may return flushed values
		s.mark(&dirty{key: d.key, since: d.since, force: true, lastValue: d.lastValue})
	}
}
