package watch

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/kv"
)

const (
	// Heartbeat is the longest time that a watcher goes without an event.
	Heartbeat = 5 * time.Second

	maxQueueBytes = 512 << 10 // of a watcher's keys; above it, the watcher catches up by a listing
	maxHeld       = 1 << 20   // of a watcher's values; above it, only keys are queued
	fetchKeys     = 256
)

var errClosed = errors.New("the watch is closed")

// Options describes a watch.
type Options struct {
	Scope
	// Resume continues from Cursor. With the zero Cursor, the watch starts with the current state.
	Resume bool
	Cursor Cursor
	// SkipScan omits the listing that finds the TTLs of existing keys, unless Resume needs one.
	SkipScan bool
	// Lossy drops changes instead of catching up or resyncing.
	Lossy bool
	// NoValues omits values and elements.
	NoValues bool

	tap      Tap
	follower Follower
}

// needsListing reports whether the watch cannot start without listing its keys.
func (o *Options) needsListing() bool {
	if o.tap != nil || o.follower != nil {
		return false
	}
	return o.Prefix && (o.Resume || !o.SkipScan)
}

// NewOptions validates the options of a client.
func NewOptions(from client.WatchOptions, maxKey int) (opts Options, err error) {
	opts = Options{Scope: Scope{Key: from.Key}, Resume: from.Initial || from.Cursor != "", SkipScan: from.SkipScan, NoValues: from.NoValues}
	if from.Key == "" {
		opts.Scope = Scope{Key: from.Prefix, Prefix: true}
	}
	switch {
	case from.Key != "" && from.Prefix != "":
		err = fmt.Errorf("%w: watch either a key or a prefix, not both", client.ErrBadRequest)
	case len(opts.Key) > maxKey:
		err = fmt.Errorf("%w: the key or prefix has %d bytes; the limit is %d", client.ErrBadRequest, len(opts.Key), maxKey)
	case from.Cursor != "":
		opts.Cursor, err = ParseCursor(from.Cursor)
	}
	return opts, err
}

// Watcher is one client's watch. Its methods must not be called concurrently.
type Watcher struct {
	Options
	s       *session
	wake    chan struct{} // capacity 1
	timer   *time.Timer
	started Cursor
	// holdsTombstones is set if its client may resume by a listing of changes.
	holdsTombstones bool
	// progress is when the client last took or read events, in Unix nanoseconds.
	progress atomic.Int64

	// Hub.mu guards the rest.
	number     uint64 // session.joined at its last restart
	err        error
	cursor     Cursor
	scan       *scan             // nil once the watcher has caught up
	queue      []string          // stored keys, in the order of their first change
	changes    map[string]queued // by the keys in queue
	queueBytes int
	held       int         // bytes of the changes in the queue
	taken      []*Change   // of the last Next, which the caller may still be sending
	conn       net.Conn    // see SetClient
	abort      func(error) // likewise
	largest    int         // of recent changes, in bytes
	reserved   int         // bytes that are charged for the keys being fetched
	fetching   int         // keys that the reader has yet to deliver
}

// queued is the latest change of a key in a watcher's queue.
type queued struct {
	change *Change // nil if the key must be read again
	size   int
}

// scan is a watcher's pass over its scope.
type scan struct {
	since     int64
	cursor    string      // of the next page
	page      *sharedPage // while it waits for that
	silent    bool        // it only looks for TTLs
	initial   bool        // the client has asked for the current state
	announced bool
	listed    bool
	keys      []string // listed, but not yet read; shared with other watchers
}

// Watch starts a watch. It returns once later writes are certain to be reported. The caller must
// close the watcher. A nil Hub supports no watches.
func (h *Hub) Watch(ctx context.Context, opts Options) (*Watcher, error) {
	if h == nil {
		return nil, fmt.Errorf("%w: this node does not serve watches", feature.ErrDisabled)
	}
	if err := h.node.Enabled(); err != nil {
		return nil, err
	}
	if h.NoScan && opts.needsListing() { // After a first event, clients would take the error for a reason to reconnect.
		return nil, fmt.Errorf("%w: watch a single key, or only future changes with scan=false in the HTTP API", kv.ErrNoScan)
	}
	w := &Watcher{Options: opts, wake: make(chan struct{}, 1), timer: time.NewTimer(Heartbeat), changes: map[string]queued{}}
	w.holdsTombstones = opts.needsListing() && !h.node.Evicts()
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.stopped {
		return nil, ErrStopped
	}
	s := h.open()
	w.s = s
	w.started = Cursor(h.node.Now() - margin)
	s.checkHistory()
	s.add(w)
	w.start()
	for generation := s.generation; w.err == nil && !s.subscribed(generation); {
		changed := s.changed
		h.mu.Unlock()
		select {
		case <-changed:
		case <-ctx.Done():
		}
		h.mu.Lock()
		if ctx.Err() != nil {
			s.remove(w, ctx.Err())
		}
	}
	if w.err != nil {
		return nil, w.err
	}
	return w, nil
}

// start sets a new watcher's position.
func (w *Watcher) start() {
	switch {
	case w.tap != nil:
	case w.follower != nil:
		w.s.ttlScans.waiting[w] = w.s.node.Now()
	default:
		w.restart(w.Cursor.timeIn(w.s.history))
		if !w.Resume {
			w.cursor = w.started
			w.scan = w.newScan(0, true)
		}
		w.scan.initial = w.Cursor == 0
	}
}

// Close ends the watch.
func (w *Watcher) Close() {
	w.timer.Stop()
	w.s.hub.mu.Lock()
	defer w.s.hub.mu.Unlock()
	w.s.remove(w, errClosed)
}

func (w *Watcher) newScan(since Cursor, silent bool) *scan {
	sc := &scan{since: int64(since), silent: silent}
	if silent {
		sc.since = derived.OnlyVolatile
	}
	sc.announced = silent || since != 0
	sc.listed = !w.Prefix || (silent && w.SkipScan)
	if !w.Prefix {
		sc.keys = []string{w.stored()}
	}
	return sc
}

// restart drops the queue, and has the watcher list the changes since a cursor.
func (w *Watcher) restart(since Cursor) {
	if w.tap != nil {
		w.tap.Lost(false)
		return
	}
	if w.follower != nil {
		w.s.ttlScans.waiting[w] = w.s.node.Now()
		w.follower.Lost(false)
		return
	}
	if w.Prefix && w.s.node.Evicts() {
		since = 0 // an eviction leaves no tombstone to list
	}
	w.clear()
	w.s.joined++
	w.number = w.s.joined
	w.cursor = since
	w.scan = w.newScan(since, false)
	if w.Lossy {
		w.scan = w.newScan(0, true)
	}
	sleep.Wake(w.wake)
}

func (w *Watcher) clear() {
	for _, key := range w.queue {
		w.drop(key)
	}
	w.queue = nil
	w.countKeys(-w.queueBytes)
	w.changes = map[string]queued{} // frees the map's memory
}

// push queues a change, in place of any earlier one of its key. reserved is the memory that was set aside for it.
func (w *Watcher) push(c *Change, reserved int) {
	if w.NoValues {
		c = c.withoutValue()
	}
	_, known := w.changes[c.stored]
	switch {
	case known:
		w.drop(c.stored)
	case w.Lossy && w.queueIsFull():
		return
	case !w.Lossy && w.queueIsFull():
		w.restart(w.cursor)
		return
	default:
		w.queue = append(w.queue, c.stored)
		w.countKeys(len(c.stored) + hintOverhead)
	}
	size := c.size()
	w.largest = max(size, w.largest-w.largest/8)
	w.changes[c.stored] = queued{size: size}
	if w.hasSpace(size) && (c.holders > 0 || size <= reserved || w.mayCharge(size)) {
		w.keep(c)
	}
	sleep.Wake(w.wake)
}

func (w *Watcher) hasSpace(size int) bool { return w.held == 0 || w.held+size <= maxHeld }

// fetchLimit returns about how many values the queue can hold.
func (w *Watcher) fetchLimit() int { return max(1, min(fetchKeys, maxHeld/(w.largest+1))) }

// fetch asks the reader for a key.
func (w *Watcher) fetch(d *dirty) {
	d.since = w.s.node.Now()
	d.fetch = w
	w.s.fetches = append(w.s.fetches, d)
	w.fetching++
	sleep.Wake(w.s.wake)
}

// fetched takes the result of a fetch. c is nil if the read failed.
func (w *Watcher) fetched(d *dirty, c *Change, err error) {
	w.fetching--
	sleep.Wake(w.wake)
	if w.err != nil { // remove has released the reservation
		return
	}
	w.reserve(-d.reserved)
	switch {
	case c == nil:
		w.s.remove(w, err)
	case !d.silent:
		w.push(c, d.reserved)
	}
}

// Next waits for events, for about Heartbeat at most, and appends them to dst. After an error the
// watch is over, and can be resumed from the last cursor at any node. The events count against the node's
// memory until the next call, so the caller should drop them before that.
func (w *Watcher) Next(ctx context.Context, dst []Event) ([]Event, error) {
	w.timer.Reset(Heartbeat)
	for due := false; ; {
		w.s.hub.mu.Lock()
		w.releaseTaken()
		w.Progressed()
		events, list := w.step(dst, due)
		w.s.stamp(events[len(dst):])
		err := w.err
		w.s.hub.mu.Unlock()
		if err == nil && list != nil {
			err = w.awaitPage(ctx, list)
		}
		if err != nil || len(events) > len(dst) {
			return events, err
		}
		select {
		case <-w.wake:
		case <-w.timer.C:
			due = true
		case <-ctx.Done():
			return dst, ctx.Err()
		}
	}
}

// step appends the events that are ready, and returns the scan if it needs another page.
func (w *Watcher) step(dst []Event, heartbeat bool) (events []Event, list *scan) {
	sc := w.scan
	if w.err != nil {
		return dst, nil
	}
	if sc != nil && !sc.announced {
		sc.announced = true
		if !sc.initial {
			w.s.hub.stats.Resyncs++
		}
		sleep.Wake(w.wake)
		return append(dst, Event{Kind: client.EventResync}), nil
	}
	events = w.drain(dst)
	w.s.hub.stats.Events += int64(len(events) - len(dst))
	switch {
	case w.fetching > 0:
	case len(w.queue) > 0:
		if !w.refetch() && len(events) == len(dst) {
			w.s.starved[w] = struct{}{}
			w.s.hub.stats.MemoryWaits++
		}
	case sc == nil:
		w.cursor = max(w.cursor, Cursor(w.s.progress))
		if len(events) > len(dst) {
			events[len(events)-1].Cursor = w.cursor
		}
	case len(sc.keys) > 0:
		n := min(len(sc.keys), w.fetchLimit())
		for _, key := range sc.keys[:n] {
			w.fetch(&dirty{key: key, silent: sc.silent})
		}
		sc.keys = sc.keys[n:]
	case !sc.listed:
		sc.page = w.s.requestPage(pageID{w.Scope, sc.since, sc.cursor})
		list = sc
	default:
		w.scan = nil
		w.cursor = max(w.started, Cursor(w.s.progress))
		events = append(events, Event{Kind: client.EventSynced, Cursor: w.cursor})
	}
	if heartbeat && len(events) == len(dst) {
		events = append(events, Event{Kind: client.EventProgress, Cursor: w.cursor})
	}
	return events, list
}

// drain appends the queued changes, and leaves the keys that must be read again.
func (w *Watcher) drain(dst []Event) []Event {
	left := w.queue[:0]
	for _, key := range w.queue {
		c := w.changes[key].change
		if c == nil && w.mayTakeShared() {
			c = w.s.shared[key]
		}
		if c == nil {
			left = append(left, key)
			continue
		}
		dst = append(dst, Event{Kind: c.kind(), Cursor: w.cursor, Change: c})
		w.s.retain(c)
		w.taken = append(w.taken, c)
		w.drop(key)
		delete(w.changes, key)
		w.countKeys(-len(key) - hintOverhead)
	}
	w.queue = left
	return dst
}
