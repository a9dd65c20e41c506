package ringmodel

// faultSteps adds restarts and permanent failures. A restart is one step, because a node that is
// down for a while cannot be told from a slow one.
func (m *model) faultSteps(s *state, out *successors) {
	for n := range (m.everMembers(s.chosen) &^ s.failed).all() {
		if m.Restart && !s.restarted {
			next := out.add(n, "crashes and restarts", 0, 0)
			next.restarted = true
			m.crash(next, n)
		}
		if m.MayFail.has(n) && s.failed == 0 {
			next := out.add(n, "fails and loses its store", 0, 0)
			next.failed = n.set()
			next.nodes[n].value = 0
			m.crash(next, n)
		}
	}
}

// crash discards n's volatile state.
func (m *model) crash(s *state, n nodeID) {
	s.nodes[n].sources = 0
	s.nodes[n].copied = 0
	if m.weakened(VolatileFence) {
		s.nodes[n].fence = 0
	}
	if m.weakened(VolatileVeto) {
		s.nodes[n].veto = 0
	}
	for i, w := range s.writes {
		if w.coordinator.has(n) {
			s.endWrite(i)
		}
	}
	if s.read.coordinator.has(n) {
		s.read = read{}
	}
}
