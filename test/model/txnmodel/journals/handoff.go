package journals

import "slices"

// grant starts a batch for any one handoff request, or refuses it.
func (m *model) grant(s *state, i int) {
	x := &s.executors[i]
	for j, a := range s.asks {
		if a.objects == 0 || a.holder != x.journal || a.objects&x.leaving() != 0 {
			continue
		}
		if m.Weakness == ParkHandoffs && m.parked(s, x.journal, a.objects) {
			continue
		}
		n := *s
		switch all := m.withWaiterKeys(s, i, a.objects); {
		case m.Weakness != GrantWhileParked && m.parked(s, x.journal, a.objects), x.journal == 0 && a.objects&m.pinned(s) != 0:
			n.asks[j] = ask{}
			m.emit(&n, "executor %d refuses a handoff to journal %d", i, j)
		case all != a.objects && m.Weakness != SplitWaiterKeys:
			// This stands for a refusal and a new request, which the receiver makes between its batches.
			if !slices.ContainsFunc(s.executors[:], func(y executor) bool { return int(y.journal) == j && y.phase > idle }) {
				n.asks[j].objects = all
				m.emit(&n, "executor %d makes journal %d ask for all keys of the waiters", i, j)
			}
		default:
			n.executors[i].phase = executing
			n.executors[i].batch = batch{handoff: a.objects, receiver: uint8(j)}
			m.emit(&n, "executor %d takes the handoff request of journal %d", i, j)
		}
	}
}

// pinned returns the objects of the requests that stay at journal 0.
func (m *model) pinned(s *state) (objects Objects) {
	for r, op := range m.Ops {
		if q := &s.requests[r]; q.status != unsent && q.status != done && q.journal == 0 && q.moves == m.Moves {
			objects |= op.uses()
		}
	}
	return objects
}

// leaving returns the objects whose release or handoff is not yet stored.
func (x *executor) leaving() (objects Objects) {
	for k, c := range x.keys {
		if c.leaving {
			objects |= 1 << k
		}
	}
	if x.header.dirty {
		objects |= Tree
	}
	return objects
}

// handOff ends a handoff's batch, which has checked the epoch.
func (m *model) handOff(s *state, i int) {
	x := &s.executors[i]
	b := x.batch
	h := &s.heads[x.journal]
	if b.handoff.has(tree) {
		h.log.header = page{b.receiver, x.nextSeq(h)}
		x.header = cachedPage{h.log.header, true, true}
	}
	for k := range x.keys {
		if c := &x.keys[k]; b.handoff.has(k) {
			c.leaving = true
			c.next = claim{exists: true, journal: b.receiver}
			c.valid = m.Weakness == ReuseHandedClaim
			c.held = m.Weakness == ReuseHandedClaim
		}
	}
	m.moveWaiters(s, i, b)
	if m.Weakness == AnswerBeforeWrite {
		s.asks[b.receiver] = ask{}
	}
	x.endBatch()
	m.emit(s, "executor %d hands off to journal %d", i, int(b.receiver))
}

// release begins to release any one key that has no waiters.
func (m *model) release(s *state, i int) {
	for k, c := range s.executors[i].keys {
		if m.Releases && c.held && !c.leaving && m.waiters(s, i, 1<<k) == 0 {
			n := *s
			n.executors[i].keys[k] = cachedKey{entry: c.entry, dirty: c.dirty, leaving: true}
			m.emit(&n, "executor %d begins to release key %d", i, k)
		}
	}
}

// writeBack stores any one leaving key or dirty page.
func (m *model) writeBack(s *state, i int) {
	x := &s.executors[i]
	for k, c := range x.keys {
		if c.leaving {
			n := m.send(s, i, write{key: uint8(k), from: c.entry, next: c.next})
			n.executors[i].keys[k] = cachedKey{}
			if c.next.exists {
				n.answer(i, c.next.journal, 1<<k)
			}
			m.emit(&n, "executor %d stores and drops key %d", i, k)
		}
	}
	if x.page.dirty {
		n := m.send(s, i, write{page: x.page.page})
		n.executors[i].page.dirty = false
		m.emit(&n, "executor %d stores the page at seq %d", i, int(x.page.seq))
	}
	waitsForPage := x.page.dirty && m.Weakness != HeaderBeforePages
	waitsForReplay := x.phase == replaying && m.Weakness != HeaderDuringReplay
	if !x.header.dirty || waitsForPage || waitsForReplay {
		return
	}
	n := m.send(s, i, write{header: x.header.page})
	y := &n.executors[i]
	y.header = cachedPage{}
	if !y.page.dirty && m.Weakness != KeepPages {
		y.page = cachedPage{}
	}
	n.answer(i, x.header.value, Tree)
	m.emit(&n, "executor %d stores the header at seq %d and drops the tree", i, int(x.header.seq))
}

// answer answers a handoff request once the last of its writes is stored.
func (s *state) answer(i int, receiver uint8, stored Objects) {
	x := &s.executors[i]
	a := &s.asks[receiver]
	if a.holder == x.journal && a.objects&stored != 0 && a.objects&x.leaving() == 0 {
		*a = ask{}
	}
}

// send returns the state after a write. It also emits the state in which the write is delayed instead,
// so that its sender will repeat it.
func (m *model) send(s *state, i int, w write) state {
	n := *s
	if s.lateWrites < m.LateWrites && s.late == (write{}) {
		n.late = w
		n.lateWrites++
		m.emit(&n, "write %d, of executor %d, is delayed", int(n.lateWrites), i)
		n = *s
	}
	n.apply(w, m.Weakness)
	return n
}

func (m *model) landLate(s state) {
	s.apply(s.late, m.Weakness)
	s.late = write{}
	m.emit(&s, "delayed write %d of %d arrives", int(s.lateWrites), int(m.LateWrites))
}

func (s *state) apply(w write, weak Weakness) {
	handsOffBlindly := w.next.exists && weak == BlindHandoff
	if c := w.from.claim; c.exists && (c.matches(s.keys[w.key].claim, weak) || handsOffBlindly) {
		s.store(int(w.key), entry{w.from.value, w.next})
	}
	if w.header.seq > s.header.seq {
		s.header = w.header
	}
	if w.page.seq > s.page.seq || (w.page.seq != 0 && weak == BlindPageWrites) {
		s.page = w.page
	}
}
