package memorykv

// Compaction reclaims the memory of dead records by evacuating slabs, that is, by moving their live records
// to the head slab. The shard stays locked while one slab is evacuated.
//
// A shard that has too many dead bytes evacuates the slab with the most. In a full store, a write first
// evacuates slabs of its own shard until its record fits. If that fails, it evacuates slabs of any shard in
// which a whole slab can be freed.
const (
	// maxMakeRoom is the maximum number of slabs that a write evacuates in its own shard.
	maxMakeRoom = 8
	// maxReclaim is the maximum number of slabs that one Apply evacuates across all shards. That is enough to
	// free one slab if 1/64 of the bytes are dead.
	maxReclaim = 64
	// 1/tableReserve of the memory limit is reserved for growing the hash tables. Otherwise a new key could
	// not use the space freed by deleted keys, if its table had to grow first.
	tableReserve = 64
)

// evacuate moves the live records of the slab with the most dead bytes to the head slab. It returns false if
// no slab has dead bytes, or if the records could not all be moved.
func (m *Store) evacuate(s *shard) bool {
	id := s.arena.victim()
	return id != 0 && m.evacuateSlab(s, id)
}

func (m *Store) evacuateSlab(s *shard, id int) bool {
	a := &s.arena
	data := a.slabs[id][:a.fills[id].used]
	if id == a.head && !a.newHead() {
		return false
	}
	for offset := 0; offset < len(data); {
		b := data[offset:]
		if n := fillerSize(b); n > 0 {
			offset += n
			continue
		}
		r := m.dict.parse(b)
		if r.flags&flagDead == 0 && !m.move(s, newLocation(id, offset), &r, b[:r.size]) {
			return false
		}
		offset += r.size
	}
	return true
}

// move moves a live record to the head slab, and updates its slot. It returns false if the allocation fails.
func (m *Store) move(s *shard, from location, r *record, b []byte) bool {
	to, room, ok := s.arena.alloc(r.size)
	if !ok {
		return false
	}
	copy(room, b)
	at := m.place(r.key)
	*s.tables[at.table].slotOf(at.tag, from) = newSlot(at.tag, to)
	s.arena.kill(from, r.size)
	return true
}

// reclaim compacts the shards in turn until growth more bytes fit within the memory limit, and reports
// whether they fit. work is the caller's remaining budget. reclaim subtracts one for the call and one per
// evacuated slab, and sets it to 0 if it cannot free enough.
func (m *Store) reclaim(growth int, work *int) bool {
	if *work <= 0 {
		return false
	}
	*work--
	for range m.shards {
		s := &m.shards[m.reclaimed.Add(1)%uint32(len(m.shards))]
		for m.above(growth, m.maxBytes) && *work > 0 && m.reclaimFrom(s) {
			*work--
		}
		if !m.above(growth, m.maxBytes) {
			return true
		}
	}
	*work = 0
	return false
}

// reclaimFrom evacuates one slab if the shard's dead bytes and free space add up to at least a whole slab. It
// reports whether it evacuated one.
func (m *Store) reclaimFrom(s *shard) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed || s.arena.dead+s.arena.headRoom() < slabSize {
		return false
	}
	return m.evacuate(s)
}
