package watch

import (
	"fmt"
	"net"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/limits/clientmem"
)

// The events that wait for watchers are bounded by these rules:
//
//   - Watchers share a Change. It is charged once, from when the first queues it until the last has sent it.
//   - Once clientmem.WatchEvents is full, watchers queue only keys, and read them again when memory is free.
//     A watcher with an empty queue can always get one small value.
//   - While a watcher waits for memory, those that have stalled lose their queued values. If that is not
//     enough, they are ended.
//   - Once clientmem.WatchKeys is full, a lagging watcher with more than an equal share of it catches up by a listing.

// stallPatience is how long a client may leave its events unread while other watchers wait for their memory.
const stallPatience = 5 * time.Second

// lagPatience is how long a client may leave its events unread before its share of the queued keys applies.
const lagPatience = time.Second

var errStalled = fmt.Errorf("%w: the watcher did not read its events while others waited for memory", client.ErrOverloaded)

// retain adds a holder to a change.
func (s *session) retain(c *Change) {
	c.holders++
	if c.holders > 1 {
		return
	}
	c.charged = c.size()
	s.hub.Memory.Add(clientmem.WatchEvents, c.charged)
}

// release undoes retain.
func (s *session) release(c *Change) {
	c.holders--
	if c.holders > 0 {
		return
	}
	s.hub.Memory.Add(clientmem.WatchEvents, -c.charged)
	if s.shared[c.stored] == c {
		delete(s.shared, c.stored)
	}
}

// share returns the change that watchers already hold if it is the same state as c, and otherwise c.
func (s *session) share(c *Change) *Change {
	held := s.shared[c.stored]
	if held != nil && held.Version == c.Version && held.digest == c.digest && held.Expires == c.Expires && !c.Deleted {
		return held
	}
	delete(s.shared, c.stored)
	return c
}

// countKeys changes the size of the queue's keys. A small queue is part of the watcher's fixed cost.
func (w *Watcher) countKeys(bytes int) {
	before := max(w.queueBytes, clientmem.Small)
	w.queueBytes += bytes
	w.s.hub.Memory.Add(clientmem.WatchKeys, max(w.queueBytes, clientmem.Small)-before)
}

// queueIsFull reports whether the watcher may queue no more keys.
func (w *Watcher) queueIsFull() bool {
	switch {
	case w.queueBytes > maxQueueBytes:
		return true
	case w.queueBytes <= clientmem.Small, w.fetching > 0, time.Now().UnixNano()-w.progress.Load() < int64(lagPatience):
		return false // one that is catching up could otherwise never finish
	}
	hub := w.s.hub
	return hub.Memory.Full(clientmem.WatchKeys) && w.queueBytes > hub.Memory.Limit(clientmem.WatchKeys)/hub.stats.Open
}

// mayCharge reports whether the watcher may add a value of a size to the node's total.
func (w *Watcher) mayCharge(size int) bool {
	firstAndSmall := w.held == 0 && w.fetching == 0 && size <= clientmem.Small
	return firstAndSmall || !w.s.hub.Memory.Full(clientmem.WatchEvents)
}

// mayTakeShared reports whether the watcher may take a value that others hold, instead of reading it again.
func (w *Watcher) mayTakeShared() bool { return !w.NoValues && len(w.taken) == 0 && w.fetching == 0 }

// keep queues the value of a change that the reader has just read, and whose key is in the queue.
func (w *Watcher) keep(c *Change) {
	if len(c.Value) > clientmem.Small {
		w.s.shared[c.stored] = c
	}
	w.s.retain(c)
	w.held += c.size()
	w.changes[c.stored] = queued{change: c, size: c.size()}
}

// drop leaves only the key of a queued change.
func (w *Watcher) drop(key string) {
	q := w.changes[key]
	if q.change == nil {
		return
	}
	w.s.release(q.change)
	w.held -= q.size
	w.changes[key] = queued{size: q.size}
}

// releaseTaken releases the changes that Next has returned.
func (w *Watcher) releaseTaken() {
	for _, c := range w.taken {
		w.s.release(c)
	}
	clear(w.taken)
	w.taken = w.taken[:0]
}

// reserve charges memory for values that are being fetched, or releases it if bytes is negative.
func (w *Watcher) reserve(bytes int) {
	w.reserved += bytes
	w.s.hub.Memory.Add(clientmem.WatchEvents, bytes)
}

// refetch asks the reader for queued keys whose values there is memory for, and reserves it. It reports
// whether there were any.
func (w *Watcher) refetch() bool {
	reserved := 0
	for _, key := range w.queue {
		size := w.changes[key].size
		exceedsHeld := reserved > 0 && reserved+size > maxHeld
		if w.fetching == fetchKeys || exceedsHeld {
			break
		}
		if w.mayCharge(size) {
			w.reserve(size)
			w.fetch(&dirty{key: key, reserved: size})
			reserved += size
		}
	}
	return reserved > 0
}

// Progressed records that the client has read some of its events. It may be called concurrently.
func (w *Watcher) Progressed() { w.progress.Store(time.Now().UnixNano()) }

// SetClient names the watcher's connection, which may be nil. If the watch ends because its client has stalled,
// abort is called under the hub's lock. It must make the caller drop the events of its last Next.
func (w *Watcher) SetClient(conn net.Conn, abort func(error)) {
	w.s.hub.mu.Lock()
	defer w.s.hub.mu.Unlock()
	w.conn = conn
	w.abort = abort
}

// BytesByClient returns the size of the events that each connection has yet to read.
func (h *Hub) BytesByClient() map[net.Conn]int {
	h.mu.Lock()
	defer h.mu.Unlock()
	bytes := map[net.Conn]int{}
	if h.session == nil {
		return bytes
	}
	h.session.each(func(w *Watcher) {
		if w.conn != nil {
			bytes[w.conn] += w.queueBytes + w.held + w.takenBytes()
		}
	})
	return bytes
}

// relieve frees memory for the watchers that wait for it, and lets them try again.
func (s *session) relieve() {
	if len(s.starved) == 0 {
		return
	}
	var stalled []*Watcher
	since := time.Now().Add(-stallPatience).UnixNano()
	s.each(func(w *Watcher) {
		if len(w.taken) > 0 && w.progress.Load() < since {
			stalled = append(stalled, w)
		}
	})
	for _, w := range stalled {
		for _, key := range w.queue {
			w.drop(key)
		}
	}
	for _, w := range stalled {
		if w.takenBytes() > clientmem.Small && s.hub.Memory.Full(clientmem.WatchEvents) {
			s.remove(w, errStalled)
			if w.abort != nil {
				w.abort(errStalled)
			}
		}
	}
	for w := range s.starved {
		sleep.Wake(w.wake)
	}
	clear(s.starved)
}

func (w *Watcher) takenBytes() (bytes int) {
	for _, c := range w.taken {
		bytes += c.size()
	}
	return bytes
}
