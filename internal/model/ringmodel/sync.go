package ringmodel

// synchronize adds n's next steps in copying data for a ring. Rings are synced in order.
//
// A sync normally waits until all members have acknowledged the ring, but bypasses those that are
// down (node/topology/bypass.go). Failure detection can be wrong, so here any member can be
// bypassed at any time, even while it is writing under the old ring.
func (m *model) synchronize(s *state, n nodeID, out *successors) {
	self := s.nodes[n]
	v := max(self.sync, self.done) + 1
	if v > self.live.newest || self.healing != voting {
		return
	}
	bypass := !s.reached(m.awaited(self, v), acked, v)
	if bypass && m.weakened(NoBypass) {
		return
	}
	older := span{self.done, v - 1}
	if m.weakened(OnlyPreviousRing) {
		older.oldest = older.newest
	}
	switch {
	case !m.ring(v).Replicas.has(n), m.unmoved(older, v), m.weakened(OnlyNewReplicas) && m.ring(v-1).Replicas.has(n):
		out.add(n, "has nothing to copy for ring #", uint8(v), 0).nodes[n].sync = v
		out.markEager()
	case m.Full.has(n) && m.optional(n, older, v):
		next := out.add(n, "is full and skips the sync of ring #", uint8(v), 0)
		m.copyFrom(next, n, n, v)
		next.nodes[n].sync, next.nodes[n].sources = v, 0
	case m.enoughSources(self.sources, older):
		next := &out.add(n, "has synced ring #", uint8(v), 0).nodes[n]
		next.sync, next.sources = v, 0
		out.markEager()
	case self.sources == 0 && bypass:
		m.copyFrom(out.add(n, "starts to sync ring #, bypassing members it considers down", uint8(v), 0), n, n, v)
	case self.sources == 0:
		m.copyFrom(out.add(n, "starts to sync ring #", uint8(v), 0), n, n, v)
	default:
		for source := range (m.union(older).Replicas &^ self.sources &^ s.failed &^ m.abstainers(s, SourceWhileDamaged)).all() {
			if m.refusesSync(s, n, source) {
				continue
			}
			m.copyFrom(out.add(n, "copies value # from @", uint8(s.nodes[source].value), source.set()), n, source, v)
		}
	}
}

// unmoved reports whether all older rings have the same replicas as v, and so the same quorums.
func (m *model) unmoved(older span, v version) bool {
	for old := older.oldest; old <= older.newest; old++ {
		if m.ring(old).Replicas != m.ring(v).Replicas {
			return false
		}
	}
	return true
}

// optional reports whether n is a replica in all older rings, none of which has more replicas than v.
func (m *model) optional(n nodeID, older span, v version) bool {
	for old := older.oldest; old <= older.newest; old++ {
		if replicas := m.ring(old).Replicas; !replicas.has(n) || replicas.size() > m.ring(v).Replicas.size() {
			return false
		}
	}
	return true
}

// copyFrom raises the source's fence for ring v and copies its value to n. A node is its own first
// source, so it is fenced before it counts its own data.
func (m *model) copyFrom(s *state, n, source nodeID, v version) {
	m.raiseFence(s, source, v)
	to := &s.nodes[n]
	to.value = max(to.value, s.nodes[source].value)
	to.sources |= source.set()
}

// raiseFence makes n refuse the coordinators that do not know ring v.
func (m *model) raiseFence(s *state, n nodeID, v version) {
	m.learn(s, n, v)
	if !m.weakened(NoFence) {
		s.nodes[n].fence = max(s.nodes[n].fence, v)
	}
}

// enoughSources reports whether sources intersect every write quorum of every older ring.
func (m *model) enoughSources(sources Set, older span) bool {
	for v := older.oldest; v <= older.newest; v++ {
		replicas := m.ring(v).Replicas
		need := replicas.size() - replicas.majority() + 1
		if m.weakened(OneSource) {
			need = 1
		}
		if (sources & replicas).size() < need {
			return false
		}
	}
	return true
}
