package watch

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/node"
)

const (
	// Heartbeat is the longest time that a watcher goes without an event.
	Heartbeat = 5 * time.Second

	maxQueueBytes = 512 << 10 // of a watcher's keys; above it, the watcher catches up by a listing
	maxHeld       = 1 << 20   // of a watcher's values; above it, only keys are queued
	maxHeldTotal  = 32 << 20  // the same for all watchers together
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
	// Invalidations is for a cache. It reports a write even if the value is as last reported, because the cache
	// may hold one in between. A resync is not followed by the current state.
	Invalidations bool

	tap Tap
}

// NewOptions validates the options of a client.
func NewOptions(from client.WatchOptions, maxKey int) (opts Options, err error) {
	opts = Options{Scope: Scope{Key: from.Key}, Resume: from.Initial || from.Cursor != "", SkipScan: from.SkipScan}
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

	// Hub.mu guards the rest.
	number     uint64 // session.joined at its last restart
	err        error
	cursor     Cursor
	scan       *scan              // nil once the watcher has caught up
	queue      []string           // stored keys, in the order of their first change
	changes    map[string]*Change // by the keys in queue; nil if the key must be read again
	queueBytes int
	held       int
	largest    int // of recent changes, in bytes
	fetching   int // keys that the reader has yet to deliver
}

// scan is a watcher's pass over its scope.
type scan struct {
	req       node.ListRequest
	silent    bool // it only looks for TTLs
	initial   bool // the client has asked for the current state
	announced bool
	listed    bool
	keys      []string // listed, but not yet read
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
	w := &Watcher{Options: opts, wake: make(chan struct{}, 1), timer: time.NewTimer(Heartbeat), changes: map[string]*Change{}}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.stopped {
		return nil, ErrStopped
	}
	s := h.open()
	w.s, w.started = s, Cursor(h.node.Now()-margin)
	s.checkHistory()
	s.add(w)
	if opts.tap == nil {
		w.restart(opts.Cursor.timeIn(s.history))
	}
	if !opts.Resume {
		w.cursor, w.scan = w.started, w.newScan(0, true)
	}
	w.scan.initial = opts.Cursor == 0
	for generation := s.generation; w.err == nil && !s.subscribed(generation); {
		changed := s.changed
		h.mu.Unlock()
		select {
		case <-changed:
		case <-ctx.Done():
		}
		if h.mu.Lock(); ctx.Err() != nil {
			s.remove(w, ctx.Err())
		}
	}
	if w.err != nil {
		return nil, w.err
	}
	return w, nil
}

// Close ends the watch.
func (w *Watcher) Close() {
	w.timer.Stop()
	w.s.hub.mu.Lock()
	defer w.s.hub.mu.Unlock()
	w.s.remove(w, errClosed)
}

func (w *Watcher) newScan(since Cursor, silent bool) *scan {
	sc := &scan{req: node.ListRequest{DB: int(w.DB), Prefix: []byte(w.Key), Since: int64(since)}, silent: silent}
	sc.announced, sc.listed = silent || since != 0, !w.Prefix || silent && w.SkipScan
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
	if w.Prefix && w.s.node.Evicts() {
		since = 0 // an eviction leaves no tombstone to list
	}
	w.clear()
	w.s.joined++
	w.number = w.s.joined
	if w.cursor, w.scan = since, w.newScan(since, false); w.Lossy || w.Invalidations {
		w.scan = w.newScan(0, true)
		w.scan.announced = w.Lossy
	}
	sleep.Wake(w.wake)
}

func (w *Watcher) clear() {
	w.s.held -= w.held
	w.queue, w.held, w.queueBytes = nil, 0, 0
	clear(w.changes)
}

// push queues a change, in place of any earlier one of its key.
func (w *Watcher) push(c *Change) {
	old, queued := w.changes[c.stored]
	switch {
	case old != nil:
		w.hold(-old.size())
	case queued:
	case w.queueBytes > maxQueueBytes && w.Lossy:
		return
	case w.queueBytes > maxQueueBytes:
		w.restart(w.cursor)
		return
	default:
		w.queue, w.queueBytes = append(w.queue, c.stored), w.queueBytes+len(c.stored)+hintOverhead
	}
	w.largest = max(c.size(), w.largest-w.largest/8)
	if size := c.size(); w.held == 0 || w.held+size <= maxHeld && w.s.held+size <= maxHeldTotal {
		w.changes[c.stored] = c
		w.hold(size)
	} else {
		w.changes[c.stored] = nil
	}
	sleep.Wake(w.wake)
}

func (w *Watcher) hold(size int) { w.held, w.s.held = w.held+size, w.s.held+size }

// fetchLimit returns about how many values the queue can hold.
func (w *Watcher) fetchLimit() int {
	return max(1, min(fetchKeys, min(maxHeld, maxHeldTotal-w.s.held)/(w.largest+1)))
}

// fetch asks the reader for keys.
func (w *Watcher) fetch(keys []string, silent bool) {
	now := w.s.node.Now()
	for _, key := range keys {
		w.s.fetches = append(w.s.fetches, &dirty{key: key, since: now, fetch: w, silent: silent})
	}
	w.fetching += len(keys)
	sleep.Wake(w.s.wake)
}

// fetched takes the result of a fetch. c is nil if the read failed.
func (w *Watcher) fetched(c *Change, silent bool, err error) {
	w.fetching--
	sleep.Wake(w.wake)
	switch {
	case w.err != nil:
	case c == nil:
		w.s.remove(w, err)
	case !silent:
		w.push(c)
	}
}

// Next waits for events, for about Heartbeat at most, and appends them to dst. After an error the
// watch is over, and can be resumed from the last cursor at any node.
func (w *Watcher) Next(ctx context.Context, dst []Event) ([]Event, error) {
	w.timer.Reset(Heartbeat)
	for due := false; ; {
		w.s.hub.mu.Lock()
		events, list := w.step(dst, due)
		w.s.stamp(events[len(dst):])
		err := w.err
		w.s.hub.mu.Unlock()
		if err == nil && list != nil {
			err = w.listPage(ctx, list)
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
		if sc.announced = true; !sc.initial {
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
		w.fetch(w.queue[:min(len(w.queue), w.fetchLimit())], false)
	case sc == nil:
		w.cursor = max(w.cursor, Cursor(w.s.progress))
		if len(events) > len(dst) {
			events[len(events)-1].Cursor = w.cursor
		}
	case len(sc.keys) > 0:
		n := min(len(sc.keys), w.fetchLimit())
		w.fetch(sc.keys[:n], sc.silent)
		sc.keys = sc.keys[n:]
	case !sc.listed:
		list = sc
	default:
		w.scan, w.cursor = nil, max(w.started, Cursor(w.s.progress))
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
		c := w.changes[key]
		if c == nil {
			left = append(left, key)
			continue
		}
		dst = append(dst, Event{Kind: c.kind(), Cursor: w.cursor, Change: c})
		delete(w.changes, key)
		w.hold(-c.size())
		w.queueBytes -= len(key) + hintOverhead
	}
	w.queue = left
	return dst
}

func (w *Watcher) listPage(ctx context.Context, sc *scan) error {
	keys, complete, err := w.s.list(ctx, &sc.req)
	w.s.hub.mu.Lock()
	defer w.s.hub.mu.Unlock()
	if sleep.Wake(w.wake); errors.Is(err, node.ErrSince) {
		w.restart(0)
		return nil
	}
	if sc.listed = complete; !sc.silent {
		sc.keys = keys
	}
	return err
}
