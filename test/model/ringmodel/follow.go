package ringmodel

// followReads switches n's reads to a ring that another node already reads. A node that learns of
// a removal first would otherwise never get there, if the removed node is a member of that ring.
func (m *model) followReads(s *state, n nodeID, out *successors) {
	if m.weakened(NoFollow) {
		return
	}
	self := s.nodes[n]
	for v := self.done + 1; v <= self.live.newest; v++ {
		for _, peer := range s.nodes {
			if peer.done == v {
				m.readFrom(out.add(n, "follows another node's reads to ring #", uint8(v), 0), n, v)
				break
			}
		}
	}
}

// refusesSync reports whether a source refuses to be copied by n, because they read different rings.
func (m *model) refusesSync(s *state, n, source nodeID) bool {
	return m.StrictSync && s.nodes[source].done != s.nodes[n].done
}
