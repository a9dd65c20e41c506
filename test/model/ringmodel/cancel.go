package ringmodel

// A ring can cancel the rings just before it. A node that knows it treats them as if they had never
// existed: they are in no quorum, nobody syncs them or copies from them, and their data is deleted.
// That is safe only if no node ever reads them, which takes two rules:
//
//  1. Before the ring is proposed, a member of all those rings that has synced none of them saves a
//     veto: it will never report them as synced.
//  2. Its sync counter later skips them. So a node ignores a counter of a ring that it does not know.

// Cancellation says that ring By cancels the rings from First to the one before By.
type Cancellation struct{ First, By version }

// isCancelled reports whether ring v is cancelled for a node whose newest ring is known.
func (m *model) isCancelled(v, known version) bool {
	for _, c := range m.Cancellations {
		if c.First <= v && v < c.By && c.By <= known {
			return true
		}
	}
	return false
}

// nextCancellation returns what the next ring cancels.
func (m *model) nextCancellation(s *state) (Cancellation, bool) {
	for _, c := range m.Cancellations {
		if c.By == s.chosen+1 {
			return c, true
		}
	}
	return Cancellation{}, false
}

// veto lets n prepare the next ring, if that cancels others. One veto is enough, and more would only block more steps.
func (m *model) veto(s *state, n nodeID, out *successors) {
	c, cancels := m.nextCancellation(s)
	self := s.nodes[n]
	if !cancels || s.vetoed || self.live.newest != s.chosen || self.done >= c.First {
		return
	}
	if self.sync >= c.First && !m.weakened(VetoAfterSync) {
		return
	}
	for v := c.First; v < c.By; v++ {
		if !m.ring(v).Members.has(n) && !m.weakened(VetoByAnyNode) {
			return
		}
	}
	next := out.add(n, "vetoes the rings from #", uint8(c.First), 0)
	next.vetoed = true
	next.nodes[n].veto = c.First
}

// lacksVeto reports whether the next ring cannot be chosen, because no member has vetoed the rings that it cancels.
func (m *model) lacksVeto(s *state) bool {
	_, cancels := m.nextCancellation(s)
	return cancels && !s.vetoed
}

// nextToSync returns the first ring that a node has neither synced nor seen cancelled.
func (m *model) nextToSync(self node) version {
	v := max(self.sync, self.done) + 1
	for m.isCancelled(v, self.live.newest) {
		v++
	}
	return v
}

// maySync reports whether n has the space for ring v, and has not vetoed it.
func (m *model) maySync(s *state, n nodeID, v version) bool {
	veto := s.nodes[n].veto
	if veto != 0 && v >= veto {
		return false
	}
	return v != 2 || !m.Stuck.has(n)
}

// hasSkipped reports whether the sync counter of one of the members has passed ring v because that is cancelled.
func (m *model) hasSkipped(s *state, members Set, v version) bool {
	if m.weakened(TrustUnknownCounter) {
		return false
	}
	for n := range members.all() {
		if m.isCancelled(v, s.nodes[n].sync) {
			return true
		}
	}
	return false
}

// markSyncEager marks a report of ring v as eager, unless the node could veto that ring instead.
func (m *model) markSyncEager(v version, out *successors) {
	if !m.isCancelled(v, m.last()) {
		out.markEager()
	}
}
