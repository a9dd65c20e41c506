package ringmodel

import "iter"

// synchronize adds n's next steps in copying data for a ring. Rings are synced in order.
//
// A sync normally waits until all members have acknowledged the ring, but bypasses those that are
// down (node/topology/bypass.go). Failure detection can be wrong, so here any member can be
// bypassed at any time, even while it is writing under the old ring.
func (m *model) synchronize(s *state, n nodeID, out *successors) {
	self := s.nodes[n]
	v := m.nextToSync(self)
	if v > self.live.newest || self.healing != voting || !m.maySync(s, n, v) {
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
		m.markSyncEager(v, out)
	case m.Full.has(n) && m.optional(n, older, v):
		next := out.add(n, "is full and skips the sync of ring #", uint8(v), 0)
		m.copyFrom(next, n, n, v)
		next.nodes[n].sync = v
		next.nodes[n].sources = 0
	case m.enoughSources(self.sources, older):
		next := &out.add(n, "has synced ring #", uint8(v), 0).nodes[n]
		next.sync = v
		next.sources = 0
		m.markSyncEager(v, out)
	case self.sources == 0 && bypass:
		m.copyFrom(out.add(n, "starts to sync ring #, bypassing members it considers down", uint8(v), 0), n, n, v)
	case self.sources == 0:
		m.copyFrom(out.add(n, "starts to sync ring #", uint8(v), 0), n, n, v)
	default:
		for source := range (m.sourcesIn(older) &^ self.sources &^ s.failed &^ m.abstainers(s, SourceWhileDamaged)).all() {
			if m.refusesSync(s, n, source) {
				continue
			}
			m.copyFrom(out.add(n, "copies value # from @", uint8(s.nodes[source].value), source.set()), n, source, v)
		}
	}
}

// replicaSets yields the replicas of the older rings that are still live for the ring after them.
func (m *model) replicaSets(older span) iter.Seq[Set] {
	return func(yield func(Set) bool) {
		for v := older.oldest; v <= older.newest; v++ {
			if !m.isCancelled(v, older.newest+1) && !yield(m.ring(v).Replicas) {
				return
			}
		}
	}
}

// sourcesIn returns the nodes from which the ring after the older ones is copied.
func (m *model) sourcesIn(older span) (nodes Set) {
	for replicas := range m.replicaSets(older) {
		nodes |= replicas
	}
	return nodes
}

// unmoved reports whether all older rings have the same replicas as v, and so the same quorums.
func (m *model) unmoved(older span, v version) bool {
	for replicas := range m.replicaSets(older) {
		if replicas != m.ring(v).Replicas {
			return false
		}
	}
	return true
}

// optional reports whether n is a replica in all older rings, none of which has more replicas than v.
func (m *model) optional(n nodeID, older span, v version) bool {
	for replicas := range m.replicaSets(older) {
		if !replicas.has(n) || replicas.size() > m.ring(v).Replicas.size() {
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
	for replicas := range m.replicaSets(older) {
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
