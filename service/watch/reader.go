package watch

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/internal/store/skew"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
)

const (
	maxDirtyBytes  = 8 << 20
	maxRecentBytes = 4 << 20      // of each generation
	readTimeout    = skew.Timeout // as for any client, because values may be large
	readBytes      = 4 << 20      // the target for one batch
	minBatch       = 4
	maxBatch       = 256
	// rereads is how often a key is read again while it is older than its hint. The pauses double
	// from one tick, and add up to more than the operation timeout.
	rereads = 7
)

// rereadBackoff is the pause before a key is read again. It reaches its maximum with the last of the rereads.
var rereadBackoff = sleep.Backoff{First: tickEvery, Max: tickEvery << (rereads - 1)}

// tombstones makes the read of an expired key return its version and expiry.
var tombstones = &kv.Condition{Tombstones: true}

// dirty is a key that must be read.
type dirty struct {
	key     string
	since   int64      // when it was first hinted
	version kv.Version // the highest that was hinted
	deleted bool       // of that hint
	force   bool       // read it even if the version is known
	cause   string     // of a deletion, if the hint knows
	tries   int
	due     int64    // when to retry; 0 while it is in the queue
	fetch   *Watcher // set if only this watcher asked for it
	silent  bool     // that watcher needs no event
	// reserved is the memory that the watcher has charged for the value, in bytes.
	reserved int
	// lastValue is the highest of its hints; see last_value.go.
	lastValue kv.Version
}

// reader is the state of a session's only reading goroutine. Its reads are linearizable and
// sequential, so no watcher sees a key go back.
type reader struct {
	wake       chan struct{} // capacity 1
	dirty      map[string]*dirty
	dirtyBytes int
	queue      []*dirty // the keys of dirty that are due
	fetches    []*dirty
	reading    []*dirty
	seen       recent
}

func newReader() reader { return reader{wake: make(chan struct{}, 1), dirty: map[string]*dirty{}} }

// state is what was last published of a key.
type state struct {
	version kv.Version
	deleted bool
	digest  uint64 // of the value and content type; 0 if unknown
	expires int64
	joined  uint64 // session.joined at the time
	// lastValue is what followers were told with a deletion.
	lastValue kv.Version
}

// recent holds the states of the most recently changed keys.
type recent struct {
	young, old map[string]state
	bytes      int
}

func (r *recent) get(key string) (s state, ok bool) {
	s, ok = r.young[key]
	if !ok {
		s, ok = r.old[key]
	}
	return s, ok
}

func (r *recent) set(key string, s state) {
	if r.young == nil || r.bytes > maxRecentBytes {
		r.old = r.young
		r.young = map[string]state{}
		r.bytes = 0
	}
	if _, ok := r.young[key]; !ok {
		r.bytes += len(key) + hintOverhead
	}
	r.young[key] = s
}

func (s *session) hinted(h *hint, now int64) {
	if !s.passToTaps(h) {
		return
	}
	if h.FieldExpired {
		s.fieldExpired(h.Key)
	}
	d := &dirty{key: string(h.Key), since: now, version: h.Version, deleted: h.Deleted, force: h.Version.IsZero(), lastValue: h.lastValue()}
	if h.Evicted {
		d.cause = causeEvicted
	}
	if h.Unchanged && s.reported(d) {
		// Remember the state before the claim, so that its release is not taken for a change.
		s.seen.set(d.key, state{version: h.Version, deleted: h.Deleted, joined: s.joined})
		return
	}
	s.mark(d)
}

// reported reports whether watchers already have a hinted state that is not in seen.
func (s *session) reported(d *dirty) bool {
	_, known := s.seen.get(d.key)
	mayBeEviction := d.deleted && s.node.Evicts()
	if known || d.version.Wall().UnixMilli() >= s.progress || mayBeEviction {
		return false
	}
	return s.dirty[d.key] == nil && !slices.ContainsFunc(s.reading, func(other *dirty) bool { return other.key == d.key })
}

// mark adds a key to the dirty set.
func (s *session) mark(d *dirty) {
	old := s.dirty[d.key]
	switch {
	case old == nil && s.dirtyBytes > maxDirtyBytes:
		s.behind = true
		return
	case old == nil:
		s.dirty[d.key] = d
		s.dirtyBytes += len(d.key) + hintOverhead
		if d.due == 0 {
			s.queue = append(s.queue, d)
		}
	default:
		old.since = min(old.since, d.since)
		old.force = old.force || d.force || old.version != d.version
		old.lastValue = newer(old.lastValue, d.lastValue)
		if d.version.Compare(old.version) > 0 {
			old.version = d.version
			old.deleted = d.deleted
			old.cause = d.cause
			old.tries = d.tries
		}
		if old.due != 0 && d.due == 0 {
			old.due = 0
			s.queue = append(s.queue, old)
		}
	}
	sleep.Wake(s.wake)
}

// retry queues the keys whose pause is over, and returns when the oldest unread key was hinted.
func (s *session) retry(now int64) (oldest int64) {
	oldest = now
	for _, d := range s.reading {
		oldest = min(oldest, d.since)
	}
	for _, d := range s.dirty {
		oldest = min(oldest, d.since)
		if d.due != 0 && d.due <= now {
			d.due = 0
			s.queue = append(s.queue, d)
			sleep.Wake(s.wake)
		}
	}
	return oldest
}

// nextBatch takes up to limit hinted keys, and as many that watchers have asked for.
func (s *session) nextBatch(limit int) []*dirty {
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	var batch []*dirty
	for ; len(s.queue) > 0 && len(batch) < limit; s.queue = s.queue[1:] {
		d := s.queue[0]
		delete(s.dirty, d.key)
		s.dirtyBytes -= len(d.key) + hintOverhead
		if last, known := s.seen.get(d.key); d.force || !known || !last.explains(d) {
			batch = append(batch, d)
		}
	}
	n := 0
	keys := map[string]struct{}{} // many watchers may ask for the same key, which is read once
	for ; n < len(s.fetches) && len(keys) < limit; n++ {
		keys[s.fetches[n].key] = struct{}{}
	}
	s.reading = append(batch, s.fetches[:n]...)
	s.fetches = s.fetches[n:]
	return s.reading
}

func (s *session) read(ctx context.Context) {
	for limit := minBatch; ctx.Err() == nil; {
		batch := s.nextBatch(limit)
		if len(batch) > 0 {
			largest, anyRead := s.readBatch(ctx, batch)
			limit = max(minBatch, min(2*len(batch), maxBatch, readBytes/(largest+1)))
			if !anyRead { // a read that fails may itself cause a hint, which would repeat it at once
				sleep.For(ctx, tickEvery)
			}
			continue
		}
		select {
		case <-s.wake:
		case <-ctx.Done():
		}
	}
}

// readBatch reads and publishes keys, and returns the size of the largest value, and whether any key was read.
func (s *session) readBatch(ctx context.Context, batch []*dirty) (largest int, anyRead bool) {
	ctx, cancel := context.WithTimeout(ctx, timelimit.Of(readTimeout))
	defer cancel()
	var ops []kv.Op
	at := make(map[string]int, len(batch)) // each key is read once
	for _, d := range batch {
		if _, ok := at[d.key]; !ok {
			at[d.key] = len(ops)
			ops = append(ops, kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: []byte(d.key)}, If: tombstones})
		}
	}
	// The sizes of the values are unknown, so the node must stop once it has read enough.
	holder := &work.Holder{MaxRead: readBytes}
	defer holder.Release()
	replies := s.node.DoAll(work.WithHolder(ctx, holder), ops)
	now := s.node.Now()
	changes := make([]*Change, len(ops))
	for _, d := range batch {
		i := at[d.key]
		if r := &replies[i]; changes[i] == nil && (r.Err == nil || errors.Is(r.Err, kv.ErrNotFound)) {
			changes[i] = newChange(d, r.Entry, r.Err != nil)
			largest = max(largest, len(r.Entry.Value))
			anyRead = true
		}
	}
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	for _, d := range batch {
		i := at[d.key]
		if changes[i] != nil {
			changes[i] = s.share(changes[i])
		}
		if errors.Is(replies[i].Err, peer.ErrLater) {
			s.postpone(d)
		} else {
			s.settle(d, changes[i], replies[i].Err, now)
		}
	}
	s.reading = nil
	return largest, anyRead
}

// postpone queues a key again that did not fit in its batch.
func (s *session) postpone(d *dirty) {
	if d.fetch != nil {
		s.fetches = append(s.fetches, d)
		return
	}
	s.mark(d)
}

// settle handles the result of a read. c is nil if it failed.
func (s *session) settle(d *dirty, c *Change, err error, now int64) {
	if c != nil {
		s.publish(c, d)
		s.expiries.set(d.key, &c.Entry, now)
	}
	switch {
	case d.fetch != nil:
		d.fetch.fetched(d, c, err)
	case c == nil, c.Version.Compare(d.version) < 0 && d.tries < rereads:
		// A hint can precede its commit, and the replica that completes the majority may never send one.
		d.due = now + rereadBackoff.Delay(d.tries).Milliseconds()
		d.force = true
		if c == nil {
			d.due = min(d.due, now+time.Second.Milliseconds())
		}
		d.tries++
		s.mark(d)
	}
}

// publish queues a key's state for the watchers that lack it. d is the reason why it was read.
func (s *session) publish(c *Change, d *dirty) {
	asker := d.fetch
	last, known := s.seen.get(c.stored)
	var lastValue kv.Version
	if c.Deleted {
		lastValue = last.lastValueAt(c.Version, d.lastValue)
	}
	deletion := c.Deleted && c.writeVersion().Written()
	missedValue := deletion && lastValue != last.lastValue
	stayedMissing := deletion && last.deleted && !missedValue
	repeated := known && last.deleted == c.Deleted && last.version == c.Version && c.Version.Written()
	if repeated && !missedValue {
		return
	}
	groups := slices.Collect(s.watchers.match([]byte(c.stored)))
	severalWatchers := len(groups) > 1 || (len(groups) == 1 && len(groups[0]) > 1)
	if !known && asker != nil && severalWatchers {
		return // whether the others have it is unknown; if not, a hint follows
	}
	sameValue := c.digest != 0 && c.digest == last.digest
	sameContent := sameValue && c.Expires == last.expires
	equal := known && last.deleted == c.Deleted && (c.Deleted || sameContent)
	next := state{c.Version, c.Deleted, c.digest, c.Expires, s.joined, lastValue}
	if repeated { // Only followers are told.
		next.joined = last.joined
	}
	s.seen.set(c.stored, next)
	for _, same := range groups {
		for w := range same {
			isNew := w.number > last.joined
			switch {
			case w == asker, w.tap != nil, stayedMissing && !isNew:
			case w.follower != nil && deletion:
				w.follower.Deleted(c.stored, c.Version, lastValue)
			case w.follower != nil:
				w.follower.Changed(c.stored, c.writeVersion())
			case !repeated && (!equal || isNew):
				w.push(c, 0)
			}
		}
	}
}

// digest identifies an entry's value and content type. The stub of a large collection does not.
func digest(e *kv.Entry) uint64 {
	if collection.TreeOf(e) != 0 {
		return 0
	}
	const prime = 1099511628211
	return xxhash.Sum64(e.Value)*prime + xxhash.Sum64String(e.ContentType)
}
