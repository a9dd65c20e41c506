package memorykv

import (
	"context"
	"sync"

	"github.com/thunderdb/thunderdb/internal/vocab/sizing"
	"github.com/thunderdb/thunderdb/kv"
)

const (
	// smallBatch is the largest batch that is applied in its original order. A larger one is sorted by shard
	// first, so that each lock is taken only once.
	smallBatch = 8
	// maxHold limits the work done each time a shard's lock is held. An entry counts as the size of its key
	// and value in bytes, plus holdEntry.
	maxHold   = 128 << 10
	holdEntry = 1 << 10
	// warmEntries is the maximum number of entries whose memory is prefetched at a time.
	warmEntries = 64
	// Writes that may use the headroom, such as those of a join, can exceed the memory limit by 1/joinShare
	// of that limit.
	joinShare = 8
)

// Apply implements [kv.Store]. It ignores cancellation, because it never waits long. If an entry does not
// fit, Apply still tries the remaining ones, and then returns [kv.ErrFull].
func (m *Store) Apply(ctx context.Context, entries []kv.Entry, done []kv.Applied) error {
	return m.applyAll(entries, done, applyMode{excess: m.excess(ctx)})
}

// excess returns the number of bytes by which writes made with ctx may exceed the memory limit.
func (m *Store) excess(ctx context.Context) int64 {
	switch {
	case !sizing.HeadroomAllowed(ctx):
		return 0
	case sizing.WriteRequired(ctx):
		return m.maxBytes
	}
	return m.maxBytes / joinShare
}

// applyMode lifts restrictions for entries that a rebalance moves.
type applyMode struct {
	ignoreFloors bool  // accept entries that are older than the eviction floor
	excess       int64 // bytes by which the writes may exceed the memory limit
}

func (m *Store) applyAll(entries []kv.Entry, done []kv.Applied, mode applyMode) error {
	if len(entries) == 1 { // the most common case
		places := [1]place{m.place(entries[0].Key)}
		return m.apply(&batch{entries: entries, done: done, places: places[:], applyMode: mode})
	}
	if len(entries) <= smallBatch {
		var places [smallBatch]place
		for i := range entries {
			places[i] = m.place(entries[i].Key)
		}
		return m.apply(&batch{entries: entries, done: done, places: places[:len(entries)], applyMode: mode})
	}
	b := batches.Get().(*batch)
	defer b.release()
	b.entries = entries
	b.done = done
	b.applyMode = mode
	b.sort(m)
	return m.apply(b)
}

// batch is the working state of one call to Apply.
type batch struct {
	entries []kv.Entry
	done    []kv.Applied // may be nil
	places  []place      // the shard, table and tag of each entry
	order   []int32      // indices into entries, sorted by shard; nil means the original order
	starts  []int32      // for the counting sort: each shard's next free position in order
	warmed  slot         // a sink for the reads in warm, so that the compiler keeps them

	applyMode
}

// batches is a pool of batches, so that their sorting buffers are reused.
var batches = sync.Pool{New: func() any {
	return &batch{starts: make([]int32, maxShards+1)}
}}

func (b *batch) release() {
	b.entries = nil
	b.done = nil
	batches.Put(b)
}

// sort fills b.order with the entries' indices, grouped by shard. Within a shard, entries keep their
// original order.
func (b *batch) sort(m *Store) {
	b.places = b.places[:0]
	b.order = b.order[:0]
	clear(b.starts)
	for i := range b.entries {
		at := m.place(b.entries[i].Key)
		b.places = append(b.places, at)
		b.order = append(b.order, 0)
		b.starts[at.shard+1]++
	}
	for i := 1; i < len(b.starts); i++ {
		b.starts[i] += b.starts[i-1]
	}
	for i, at := range b.places {
		b.order[b.starts[at.shard]] = int32(i)
		b.starts[at.shard]++
	}
}

// index returns the position in b.entries of the nth entry to apply.
func (b *batch) index(n int) int {
	if b.order == nil {
		return n
	}
	return int(b.order[n])
}

// warm prefetches the memory needed to look up the nth entry and the following entries of the same shard. It
// reads all their buckets first and then all their records, so that the CPU can overlap the cache misses.
func (b *batch) warm(s *shard, n int) {
	end := n
	shard := b.places[b.order[n]].shard
	for ; end < min(n+warmEntries, len(b.order)); end++ {
		at := b.places[b.order[end]]
		if at.shard != shard {
			break
		}
		if home := s.tables[at.table].homeBucket(at.tag); home != nil {
			b.warmed += home[0]
		}
	}
	for _, i := range b.order[n:end] {
		at := b.places[i]
		home := s.tables[at.table].homeBucket(at.tag)
		if home == nil {
			continue
		}
		for _, sl := range home {
			if sl != 0 && sl.tag() == at.tag {
				r := s.arena.at(sl.loc())
				b.warmed += slot(r[0]) + slot(r[min(cacheLine, len(r)-1)])
			}
		}
	}
}

// apply applies the batch. It skips entries that do not fit, and then returns kv.ErrFull at the end. Any
// other error stops it immediately.
func (m *Store) apply(b *batch) error {
	clear(b.done)
	var full error
	work := maxReclaim
	for n := 0; n < len(b.entries); {
		if m.cache != nil {
			m.cache.keepHeadroom()
		}
		next, lacking, err := m.applyRun(b, n)
		if err != nil {
			return err
		}
		n = next
		if lacking == 0 || m.evictFor(lacking) || m.reclaim(lacking, &work) {
			continue // If an entry did not fit, space has been freed, so retry it.
		}
		full = m.full
		n++
	}
	return full
}

// applyRun locks the shard of the batch's nth entry, and applies that entry and the following ones of the
// same shard, up to maxHold. next is the position of the first entry that it did not process. If that entry
// did not fit, lacking is the number of bytes by which the store would have to grow.
func (m *Store) applyRun(b *batch, n int) (next, lacking int, err error) {
	shard := b.places[b.index(n)].shard
	s := &m.shards[shard]
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return n, 0, kv.ErrClosed
	}
	if b.excess > 0 {
		s.excess = b.excess
		defer func() { s.excess = 0 }()
	}
	if b.order != nil {
		b.warm(s, n)
	}
	for work := 0; n < len(b.entries) && work < maxHold; n++ {
		i := b.index(n)
		if b.places[i].shard != shard {
			break
		}
		e := &b.entries[i]
		var was, held kv.Version
		if m.cache == nil {
			was, held, lacking = m.offer(s, b.places[i], e)
		} else {
			was, held, lacking = m.cache.offer(s, b.places[i], e, b.ignoreFloors)
		}
		if lacking > 0 {
			return n, lacking, nil
		}
		if b.done != nil {
			b.done[i] = kv.Applied{Held: held, Was: was}
		}
		work += holdEntry + len(e.Key) + len(e.Value)
	}
	return n, 0, nil
}

// offer stores e if its key is new or it supersedes the stored entry, and returns the stored versions before
// and after. If e does not fit, no entry changes, and lacking is the number of bytes by which the store would
// have to grow. The caller must hold the shard's lock.
func (m *Store) offer(s *shard, at place, e *kv.Entry) (was, held kv.Version, lacking int) {
	sl := s.tables[at.table].find(&s.arena, at.tag, e.Key)
	if sl == nil {
		d := m.dict.draft(e)
		lacking = m.insert(s, at, &d)
	} else {
		old := m.dict.parse(s.arena.at(sl.loc()))
		was = old.version
		if !e.Supersedes(&kv.Entry{Version: was, Deleted: old.flags&flagDeleted != 0}) {
			return was, was, 0
		}
		d := m.dict.draft(e)
		lacking = m.replace(s, at.table, sl, &old, &d)
	}
	if lacking > 0 {
		return kv.Version{}, kv.Version{}, lacking
	}
	if s.arena.wasteful() {
		m.evacuate(s)
	}
	return was, e.Version, 0
}

// insert adds a record for a new key. It returns 0 on success, or the number of bytes needed if the record
// does not fit.
func (m *Store) insert(s *shard, at place, d *draft) (lacking int) {
	t := &s.tables[at.table]
	lacking = m.shortfall(s, d, t.growth())
	if lacking > 0 {
		return lacking
	}
	l, room, ok := s.arena.alloc(d.size)
	if !ok {
		return slabBytes
	}
	d.write(room)
	if t.full() {
		m.resident.Add(t.grow(&m.huge))
	}
	t.insert(newSlot(at.tag, l))
	t.used++
	s.entries++
	m.cache.account(footprint(d.flags, d.size))
	m.cache.ageBy(d)
	m.notify(nil, d.Entry)
	m.count(s, at.table, d.Entry)
	return 0
}

// replace replaces old, the record that sl points to, with d. It returns 0 on success, or the number of bytes
// needed if d does not fit.
func (m *Store) replace(s *shard, table uint32, sl *slot, old *record, d *draft) (lacking int) {
	a := &s.arena
	switch l := sl.loc(); {
	case d.size == old.size:
		d.write(a.at(l))
	case a.suits(l, old.size, d.size):
		a.rewrite(l, old.size, a.roomAt(l, old.size), d)
	default:
		lacking = m.relocate(s, sl, old.size, d)
		if lacking > 0 {
			return lacking
		}
	}
	old.key = d.Key // old.key pointed into memory that may have been overwritten.
	m.cache.account(footprint(d.flags, d.size) - footprint(old.flags, old.size))
	m.notify(old, d.Entry)
	m.uncount(s, table, old)
	m.count(s, table, d.Entry)
	return 0
}

// relocate writes d to newly allocated memory, and frees the record that sl points to, whose size is old. If
// there is no memory for that, it tries to overwrite the record in place. It returns 0 on success, or the
// number of bytes needed if d does not fit.
func (m *Store) relocate(s *shard, sl *slot, old int, d *draft) (lacking int) {
	a := &s.arena
	lacking = m.shortfall(s, d, -a.ownSize(sl.loc()))
	from := sl.loc() // Read this only now, because shortfall may have moved the record.
	if lacking == 0 {
		if to, room, ok := a.alloc(d.size); ok {
			d.write(room)
			a.kill(from, old)
			*sl = newSlot(sl.tag(), to)
			return 0
		}
		lacking = slabBytes
	}
	room := a.roomAt(from, old)
	if d.size > room {
		return lacking
	}
	a.rewrite(from, old, room, d)
	return 0
}

// Tombstones may exceed the memory limit by 1/tombstoneShare of that limit. A tombstone that replaces a value
// needs no extra memory. A tombstone for an unknown key does, and clients can create any number of those.
const tombstoneShare = 16

// shortfall checks whether the record d and extra more bytes fit within the memory limit, compacting the
// shard if that can help. It returns 0 if they fit, and otherwise the number of bytes that must be free.
func (m *Store) shortfall(s *shard, d *draft, extra int) int {
	a := &s.arena
	limit := m.maxBytes
	if s.excess > 0 {
		limit += s.excess
	} else if d.Deleted {
		limit += limit / tombstoneShare
	}
	for tries := maxMakeRoom; ; tries-- {
		n := a.growth(d.size)
		canCompact := n > 0 && d.size <= min(maxShared, a.dead+a.headRoom())
		n += extra
		if n > 0 && n > extra {
			n += int(m.maxBytes / tableReserve)
		}
		if !m.above(n, limit) {
			return 0
		}
		if !canCompact || tries == 0 || !m.evacuate(s) {
			return n
		}
	}
}

// above reports whether allocating growth more bytes would take the store above limit. A limit of 0 means no limit.
func (m *Store) above(growth int, limit int64) bool {
	return growth > 0 && limit > 0 && m.resident.Load()+int64(growth) > limit
}

// count adds an entry to the statistics of live keys. uncount reverses that.
func (m *Store) count(s *shard, table uint32, e *kv.Entry) {
	if e.Deleted {
		return
	}
	c := counts{1, int64(len(e.Key) + len(e.Value))}
	if e.Expires == 0 {
		s.lasting.add(c)
		return
	}
	s.expiring[table]++
	m.expiring.add(e.Expires, c)
}

func (m *Store) uncount(s *shard, table uint32, r *record) {
	c := r.live()
	if c.keys == 0 {
		return
	}
	if r.expires == 0 {
		s.lasting.sub(c)
		return
	}
	s.expiring[table]--
	m.expiring.sub(r.expires, c)
}
