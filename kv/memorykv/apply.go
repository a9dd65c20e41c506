package memorykv

import (
	"context"
	"sync"

	"github.com/thunderdb/thunderdb/internal/vocab/sizing"
	"github.com/thunderdb/thunderdb/kv"
)

const (
	// smallBatch is the largest batch that is applied in its own order. A
	// larger one is sorted by shard first, so that each lock is taken once.
	smallBatch = 8
	// maxHold is how much work is done under one hold of a lock, in bytes of
	// keys and values, where each entry counts for holdEntry more.
	maxHold   = 128 << 10
	holdEntry = 1 << 10
	// warmEntries is how many entries are looked for at a time.
	warmEntries = 64
	// joinShare is the fraction of the limit by which a join may exceed it.
	joinShare = 8
)

// Apply implements [kv.Store]. It ignores cancellation, for it never waits long. A value
// that there is no room for does not keep it from the entries behind.
func (m *Store) Apply(ctx context.Context, entries []kv.Entry, done []kv.Applied) error {
	return m.applyAll(entries, done, applyMode{excess: m.excess(ctx)})
}

// excess returns by how many bytes the writes under ctx may exceed the limit.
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
	ignoreFloors bool  // see cache.Admit
	excess       int64 // see Store.excess
}

func (m *Store) applyAll(entries []kv.Entry, done []kv.Applied, mode applyMode) error {
	if len(entries) == 1 { // as most often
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
	b.entries, b.done, b.applyMode = entries, done, mode
	b.sort(m)
	return m.apply(b)
}

// batch is what one Apply works on.
type batch struct {
	entries []kv.Entry
	done    []kv.Applied // may be nil
	places  []place      // of the entries
	order   []int32      // the entries' indices by shard; nil is their own order
	starts  []int32      // by shard, where its next entry goes in order
	warmed  slot         // means nothing, but that warm must read

	applyMode
}

// batches keeps the room that sorting takes.
var batches = sync.Pool{New: func() any {
	return &batch{starts: make([]int32, maxShards+1)}
}}

func (b *batch) release() {
	b.entries, b.done = nil, nil
	batches.Put(b)
}

// sort orders the entries by shard, and within a shard as they came.
func (b *batch) sort(m *Store) {
	b.places, b.order = b.places[:0], b.order[:0]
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

// index returns which entry is the nth to be applied.
func (b *batch) index(n int) int {
	if b.order == nil {
		return n
	}
	return int(b.order[n])
}

// warm reads what the nth entry and those behind it in the same shard will be
// looked for in: first all their buckets, then all their records, so that the
// processor fetches many at a time.
func (b *batch) warm(s *shard, n int) {
	end, shard := n, b.places[b.order[n]].shard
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

// apply applies the batch and returns kv.ErrFull where any entry met it. After
// any other error it stops.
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
			continue // with the entry that there was no room for
		}
		full = m.full
		n++
	}
	return full
}

// applyRun applies the nth entry of a batch and those behind it in the same
// shard, under one lock, and returns the first that it left. Where it left that
// because the store is full, lacking is the bytes that it would grow by.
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

// offer offers one entry to its shard, which is locked, and returns the versions
// that the shard held before and then holds. Where there is no room for it,
// nothing changes and lacking is the bytes that the store would grow by.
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

// insert adds a record of a new key. It returns 0, or the bytes that there
// were lacking for it.
func (m *Store) insert(s *shard, at place, d *draft) (lacking int) {
	t := &s.tables[at.table]
	if lacking = m.lack(s, d, t.growth()); lacking > 0 {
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

// replace puts a record in the place of the old one, which a slot refers to.
// It returns 0, or the bytes that there were lacking for it.
func (m *Store) replace(s *shard, table uint32, sl *slot, old *record, d *draft) (lacking int) {
	a := &s.arena
	switch l := sl.loc(); {
	case d.size == old.size:
		d.write(a.at(l))
	case a.suits(l, old.size, d.size):
		a.rewrite(l, old.size, a.roomAt(l, old.size), d)
	default:
		if lacking = m.relocate(s, sl, old.size, d); lacking > 0 {
			return lacking
		}
	}
	old.key = d.Key // the old record may be overwritten
	m.cache.account(footprint(d.flags, d.size) - footprint(old.flags, old.size))
	m.notify(old, d.Entry)
	m.uncount(s, table, old)
	m.count(s, table, d.Entry)
	return 0
}

// relocate puts a record in the place of the old one, of this size, and
// somewhere else if that can be. It returns 0, or the bytes that there were
// lacking for it.
func (m *Store) relocate(s *shard, sl *slot, old int, d *draft) (lacking int) {
	a := &s.arena
	lacking = m.lack(s, d, -a.ownSize(sl.loc()))
	from := sl.loc() // lack may have moved it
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

// graveShare is how much of the limit tombstones may take beyond it, as one of so
// many parts. One that replaces a value needs none of that; one of a key that the
// store does not hold does, and there may be any number of those.
const graveShare = 16

// lack returns how many bytes there are lacking under the limit for a record
// more, where the store grows by extra besides; 0 is none. It wins back memory
// of the shard for it.
func (m *Store) lack(s *shard, d *draft, extra int) int {
	a, limit := &s.arena, m.maxBytes
	if s.excess > 0 {
		limit += s.excess
	} else if d.Deleted {
		limit += limit / graveShare
	}
	for tries := maxMakeRoom; ; tries-- {
		n := a.growth(d.size)
		winnable := n > 0 && d.size <= min(maxShared, a.dead+a.headRoom())
		if n += extra; n > 0 && n > extra {
			n += int(m.maxBytes / tableReserve)
		}
		if !m.above(n, limit) {
			return 0
		}
		if !winnable || tries == 0 || !m.evacuate(s) {
			return n
		}
	}
}

// above reports whether the store would be above a limit if it grew; 0 is none.
func (m *Store) above(growth int, limit int64) bool {
	return growth > 0 && limit > 0 && m.resident.Load()+int64(growth) > limit
}

// count adds an entry to what its shard counts; uncount takes it back.
func (m *Store) count(s *shard, table uint32, e *kv.Entry) {
	c := counts{1, int64(len(e.Key) + len(e.Value))}
	switch {
	case e.Deleted:
	case e.Expires == 0:
		s.lasting.add(c)
	default:
		s.expiring[table]++
		m.expiring.add(e.Expires, c)
	}
}

func (m *Store) uncount(s *shard, table uint32, r *record) {
	switch c := r.live(); {
	case c.keys == 0:
	case r.expires == 0:
		s.lasting.sub(c)
	default:
		s.expiring[table]--
		m.expiring.sub(r.expires, c)
	}
}
