package txnmodel

// A batch may peek at a key: it reads one replica instead of a quorum. Before the batch validates, the key's claim or a
// quorum read must confirm what it has found.

// Removed is the value of a key that was written and then deleted or flushed. WATCH can tell it from the zero Value: by
// the key's tombstone, or else by the time of the last purge or flush. So a read of such a key stands for a WATCH.
var Removed = Value{N: 1}

// missing reports whether a key has neither a value nor a tombstone, and thus no version to compare.
func (e *entry) missing() bool { return e.purged || *e == entry{} }

// stepReplicas lets the lagging replica catch up with one key, or lets the other replicas purge its tombstone.
func (m *model) stepReplicas(s *state) {
	for k, e := range s.keys {
		if s.peeks < m.Peeks && !e.claim.exists() { // A batch does not use a claim that it has peeked at.
			n := *s
			n.lagging[k] = e
			m.emit(&n, step{"the lagging replica gets key %d at version %d", k, int(e.version)})
		}
		if e.value == Removed && !e.claim.exists() {
			n := *s
			n.keys[k].purged = true
			m.emit(&n, step{"the tombstone of key %d at version %d is purged", k, int(e.version)})
		}
	}
}

// flush removes all keys with their claims, and leaves no tombstones.
func (m *model) flush(s state, c int) {
	m.invoke(&s, c, forwarded)
	s.flushes++
	for k, e := range s.keys {
		s.keys[k] = entry{value: Removed, version: e.version + 1, logical: e.version + 1, purged: true}
	}
	m.complete(&s, c, values{})
	m.emit(&s, step{"client %d flushes %d keys", c, numKeys})
}

// peek reads key k from the lagging replica, in each state that it may have.
func (m *model) peek(s *state, i, k int) {
	if s.peeks == m.Peeks || s.executors[i].keys[k].flushing != 0 {
		return
	}
	m.cachePeek(*s, i, k, s.lagging[k])
	m.cachePeek(*s, i, k, entry{}) // The replica has lost the key.
	if e := s.lagging[k]; e.value.Expiry != 0 {
		e.value = Value{} // Its clock was ahead, so it has a tombstone with the value's version.
		m.cachePeek(*s, i, k, e)
	}
	for c := range m.Clients {
		op, ok := m.op(s, c)
		if ok && op.Kind == Set && op.Writes.has(k) { // The replica has a write that has yet to reach a quorum.
			n := *s
			m.invoke(&n, c, forwarded)
			m.cachePeek(n, i, k, entry{value: op.Value, logical: m.plainVersion(s, c, k)})
		}
	}
}

// plainVersion returns the logical version that the current operation of client c gives key k. A peek can find a write
// before its place among the key's writes is known, so the version then identifies the operation instead.
func (m *model) plainVersion(s *state, c, k int) uint8 {
	if m.Peeks == 0 {
		return s.keys[k].version + 1
	}
	return 64 + uint8(c)*maxOps + s.clients[c].op
}

func (m *model) cachePeek(s state, i, k int, e entry) {
	c := &s.executors[i].keys[k]
	c.entry = e
	c.valid = true
	c.peeked = true
	s.peeks++
	if s.peeks == m.Peeks {
		clear(s.lagging[:]) // This merges states that no step can tell apart.
	}
	m.emit(&s, step{"executor %d peeks at key %d", i, k})
}

// confirms reports whether a key's stored entry is the one that a peek has found.
func (m *model) confirms(stored, peeked *entry) bool {
	switch {
	case stored.claim.exists():
		return false
	case stored.missing() && peeked.missing():
		return stored.value == peeked.value || m.Weakness == IgnoreMissedPurges
	case stored.missing(), peeked.missing():
		return false
	}
	sameLiveness := (stored.value.Type == Absent) == (peeked.value.Type == Absent)
	return stored.logical == peeked.logical && (sameLiveness || m.Weakness == ConfirmByVersion)
}

// confirm checks a peeked key with a quorum read, or with the condition of its claim.
func (m *model) confirm(s state, i, k int, claiming bool) {
	x := &s.executors[i]
	c := &x.keys[k]
	if !m.confirms(&s.keys[k], &c.entry) {
		c.drop()
		for other := range x.keys {
			m.dropUnconfirmed(&x.keys[other])
		}
		m.begin(&s, i, x.batch)
		m.emit(&s, step{"executor %d finds that its peek at key %d was wrong", i, k})
		return
	}
	c.peeked = false
	c.version = s.keys[k].version
	if claiming {
		s.keys[k].value = c.value // A claim stores the executor's copy.
		m.claim(s, i, k)
		return
	}
	m.emit(&s, step{"executor %d confirms its peek at key %d", i, k})
}

func (m *model) dropUnconfirmed(c *cachedKey) {
	if !c.peeked {
		return
	}
	if m.Weakness == KeepPeeks {
		c.peeked = false
	} else {
		c.drop()
	}
}
