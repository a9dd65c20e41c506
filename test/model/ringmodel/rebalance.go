package ringmodel

// rebalanceSteps adds the steps of the protocol itself.
func (m *model) rebalanceSteps(s *state, out *successors) {
	for n := range (m.everMembers(s.chosen) &^ s.failed).all() {
		m.gossip(s, n, out)
		m.cleanUp(s, n, out)
	}
	for n := range m.serving(s).all() {
		m.veto(s, n, out)
		m.chooseRing(s, n, out)
		m.acknowledge(s, n, out)
		m.synchronize(s, n, out)
		m.moveReads(s, n, out)
		m.followReads(s, n, out)
		m.dropRings(s, n, out)
		m.heal(s, n, out)
	}
}

// chooseRing stands for a Paxos instance that n proposes. At first, only n knows the result.
func (m *model) chooseRing(s *state, n nodeID, out *successors) {
	voters := m.ring(s.chosen).Members
	live := s.nodes[n].live
	mayBegin := m.Overlap || s.vetoed || live.oldest == s.chosen
	ready := live.newest == s.chosen && mayBegin && !m.lacksVeto(s)
	if ready && s.chosen < m.last() && voters.has(n) && (^s.failed).hasMajorityOf(voters) {
		next := out.add(n, "gets ring # chosen, with replicas @", uint8(s.chosen+1), m.ring(s.chosen+1).Replicas)
		next.chosen++
		next.vetoed = false
		m.learn(next, n, next.chosen)
	}
}

// gossip tells n of the next ring. A joining node first hears of the ring that admits it.
func (m *model) gossip(s *state, n nodeID, out *successors) {
	known := s.nodes[n].live.newest
	for v := known + 1; v <= s.chosen; v++ {
		if known > 0 || m.ring(v).Members.has(n) {
			m.learn(out.add(n, "learns ring #", uint8(v), 0), n, v)
			return
		}
	}
}

// learn makes all rings up to v known to n.
func (m *model) learn(s *state, n nodeID, v version) {
	self := &s.nodes[n]
	if self.live.newest >= v {
		return
	}
	if self.live.newest == 0 { // a joining node gets the stalest view that a peer could send
		oldest := v
		for m.isCancelled(oldest, s.chosen) { // It was never the oldest, so this message is from before its cancellation.
			oldest--
		}
		for _, peer := range s.nodes {
			if peer.live.newest >= v {
				oldest = min(oldest, peer.live.oldest)
			}
		}
		self.live.oldest = oldest
		self.done = oldest
	}
	if !m.union(self.live).Replicas.has(n) && m.union(span{self.live.newest + 1, v}).Replicas.has(n) {
		self.value = 0 // a partition is emptied before it is regained
	}
	if m.isCancelled(m.nextToSync(*self), v) {
		self.sources = 0
	}
	self.veto = 0
	self.live.newest = v
	m.startOver(s, n)
}

// acknowledge publishes the newest ring that all of n's running requests know.
func (m *model) acknowledge(s *state, n nodeID, out *successors) {
	for v := s.nodes[n].live.newest; v > s.nodes[n].ack; v-- {
		if !s.hasRequestBefore(n, v) {
			out.add(n, "acknowledges ring #", uint8(v), 0).nodes[n].ack = v
			out.markEager()
			return
		}
	}
}

// moveReads switches n's reads to a ring that all have acknowledged and its members have synced.
func (m *model) moveReads(s *state, n nodeID, out *successors) {
	self := s.nodes[n]
	forgotten := m.forgotten(self.live.newest)
	for v := self.done + 1; v <= self.live.newest; v++ {
		members := m.ring(v).Members
		if m.isCancelled(v, self.live.newest) || m.hasSkipped(s, members, v) {
			continue
		}
		if m.weakened(ReadForgotten) {
			members &^= forgotten
		}
		if m.weakened(ReadEarly) {
			members = n.set()
		}
		ready := s.reached(members, synced, v) && s.reached(m.awaited(self, v), acked, v)
		if m.ByMajority {
			ready = m.jointQuorum(s.having(synced, v), span{v, v})
		}
		if members&forgotten == 0 && ready {
			m.readFrom(out.add(n, "moves its reads to ring #", uint8(v), 0), n, v)
		}
	}
}

// readFrom makes v the ring that n reads.
func (m *model) readFrom(s *state, n nodeID, v version) {
	s.nodes[n].done = v
	if !m.weakened(KeepSources) {
		s.nodes[n].sources = 0 // They may have been copied before they had synced v.
	}
	m.startOver(s, n)
}

// dropRings ends joint quorums with the rings that no member reads any more.
func (m *model) dropRings(s *state, n nodeID, out *successors) {
	self := s.nodes[n]
	for v := self.live.oldest + 1; v <= self.done; v++ {
		if m.isCancelled(v, self.live.newest) {
			continue
		}
		awaited := m.awaited(self, v)
		allDone := s.reached(awaited, done, v) && awaited&m.formerCoordinators(s, v) == 0
		if allDone || (m.ByMajority && m.jointQuorum(s.having(done, v), span{self.live.oldest, v})) {
			out.add(n, "drops the rings before #", uint8(v), 0).nodes[n].live.oldest = v
		}
	}
}

// cleanUp deletes the key from a node that is not a replica in any live ring.
func (m *model) cleanUp(s *state, n nodeID, out *successors) {
	live := s.nodes[n].live
	if m.weakened(DeleteEarly) {
		live.oldest = live.newest
	}
	if s.nodes[n].value > 0 && !m.union(live).Replicas.has(n) {
		out.add(n, "deletes the partition", 0, 0).nodes[n].value = 0
	}
}

// awaited returns the members whose progress on ring v a node waits for.
func (m *model) awaited(self node, v version) Set {
	return m.union(span{self.live.oldest, v}).Members &^ m.forgotten(self.live.newest)
}

func acked(n node) version   { return n.ack }
func synced(n node) version  { return n.sync }
func done(n node) version    { return n.done }
func settled(n node) version { return n.live.oldest }

// reached reports whether a progress counter is at least v on all the nodes.
func (s *state) reached(nodes Set, counter func(node) version, v version) bool {
	for n := range nodes.all() {
		if counter(s.nodes[n]) < v {
			return false
		}
	}
	return true
}

// having returns the nodes on which a progress counter is at least v.
func (s *state) having(counter func(node) version, v version) (nodes Set) {
	for n := range nodeID(maxNodes) {
		if s.reached(n.set(), counter, v) {
			nodes |= n.set()
		}
	}
	return nodes
}

// complete reports whether the rebalance has gone as far as it must: to the end or, while a
// member is down, until all the others have synced. Damaged members must also vote again.
func (m *model) complete(s *state) bool {
	if s.abstaining()&m.serving(s) != 0 {
		return false
	}
	members := m.ring(s.chosen).Members &^ s.failed
	if s.failed&^m.forgotten(s.chosen) != 0 && !m.ByMajority {
		return s.reached(members, synced, s.chosen)
	}
	if m.lacksVeto(s) { // It was too late to cancel.
		return s.reached(members, settled, s.chosen)
	}
	return s.reached(members, settled, m.last())
}
