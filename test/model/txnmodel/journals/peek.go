package journals

// peek reads key k from one replica, which is either current or has missed all writes and handoffs. Package txnmodel
// has the other states of that replica.
func (m *model) peek(s *state, i, k int) {
	x := &s.executors[i]
	if !m.Peeks || x.keys[k].leaving || x.batch.handoff != 0 {
		return
	}
	for _, e := range []entry{{}, s.keys[k]} {
		if e.claim.exists && m.Weakness != PeekAtClaims {
			continue
		}
		n := *s
		n.executors[i].keys[k] = cachedKey{entry: e, valid: true, stale: e != s.keys[k]}
		m.emit(&n, "executor %d peeks at key %d", i, k)
	}
}
