package ringmodel

// A replica that finds its partition damaged loses its value, and keeps its ring state. It then
// abstains: it answers no read or write, is no source of a copy, and cannot sync. To vote again:
//
//  1. It drains the replicas of all live rings: they finish the requests that they have begun.
//  2. It copies from N-W+1 other replicas of the ring that it reads. They must not abstain, and
//     they raise their fence. It starts over if its newest ring or its read ring changes.
//
// The drain must reach every coordinator that has counted a lost vote, which takes two more rules:
//
//   - A node coordinates only if it is a replica in the ring that it reads, or in a newer one.
//   - A node reports that it is done with older rings only after the requests that it coordinates
//     as their replica have finished.

// healing is a replica's progress from damage back to voting.
type healing uint8

const (
	voting healing = iota
	draining
	copying
)

// abstaining returns the nodes that have found damage and do not vote yet.
func (s *state) abstaining() (nodes Set) {
	for n := range nodeID(maxNodes) {
		if s.nodes[n].healing != voting {
			nodes |= n.set()
		}
	}
	return nodes
}

// abstainers returns the nodes that abstain from an action, or none if a weakness allows it.
func (m *model) abstainers(s *state, unless Weakness) Set {
	if s.damages == 0 || m.weakened(unless) {
		return 0
	}
	return s.abstaining()
}

// mayCoordinate reports whether n can begin a request. Without damage, nothing depends on that.
func (m *model) mayCoordinate(s *state, n nodeID) bool {
	if m.Damages == 0 || m.weakened(AnyCoordinator) {
		return true
	}
	self := s.nodes[n]
	return m.union(span{self.done, self.live.newest}).Replicas.has(n)
}

// formerCoordinators returns the nodes that coordinate a request only as replicas of rings before v.
// They do not report that they are done with those rings.
func (m *model) formerCoordinators(s *state, v version) (nodes Set) {
	if m.Damages == 0 || m.weakened(DoneEarly) {
		return 0
	}
	for _, w := range s.writes {
		nodes |= w.coordinator &^ m.union(span{v, w.live.newest}).Replicas
	}
	return nodes | s.read.coordinator&^m.union(span{v, s.read.live.newest}).Replicas
}

// damageSteps adds the discovery of damage. It can also strike a replica that is healing.
func (m *model) damageSteps(s *state, out *successors) {
	if s.damages == m.Damages {
		return
	}
	for n := range (m.MayBeDamaged &^ s.failed).all() {
		if !m.union(s.nodes[n].live).Replicas.has(n) {
			continue
		}
		next := out.add(n, "finds damage and loses value #", uint8(s.nodes[n].value), 0)
		next.damages++
		next.nodes[n].value = 0
		next.nodes[n].healing = draining
		next.nodes[n].copied = 0
	}
}

// heal adds n's next steps toward voting again.
func (m *model) heal(s *state, n nodeID, out *successors) {
	self := s.nodes[n]
	if self.healing == voting {
		return
	}
	switch {
	case self.healing == draining:
		m.drain(s, n, out)
	case self.copied.size() >= m.copiesNeeded(self):
		next := out.add(n, "votes again", 0, 0)
		next.nodes[n].healing = voting
		next.nodes[n].copied = 0
	default:
		for source := range (m.healingSources(s, n) &^ self.copied).all() {
			next := out.add(n, "heals with value # from @", uint8(s.nodes[source].value), source.set())
			m.raiseFence(next, source, self.live.newest)
			next.nodes[n].value = max(self.value, s.nodes[source].value)
			next.nodes[n].copied |= source.set()
		}
	}
}

// drain waits only for the requests that have counted n's vote. That allows every history of a
// drain that waits for all requests, and takes one step because no such request can begin now.
func (m *model) drain(s *state, n nodeID, out *successors) {
	asked := m.drained(s.nodes[n])
	if asked&(s.failed|s.countingVoteOf(n)) == 0 {
		out.add(n, "has drained @", 0, asked).nodes[n].healing = copying
	}
}

// drained returns the nodes that a drain asks. Failure detection can be wrong, so it skips all
// forgotten members, even those that are running.
func (m *model) drained(self node) Set {
	if m.weakened(NoDrain) {
		return 0
	}
	asked := m.union(self.live).Replicas
	if m.DrainMembers {
		asked = m.union(self.live).Members
	}
	return asked &^ m.forgotten(self.live.newest)
}

// countingVoteOf returns the coordinators of the requests that have an answer from n.
func (s *state) countingVoteOf(n nodeID) (coordinators Set) {
	for _, w := range s.writes {
		if w.holders.has(n) {
			coordinators |= w.coordinator
		}
	}
	if s.read.replied.has(n) {
		coordinators |= s.read.coordinator
	}
	return coordinators
}

// copiesNeeded returns N-W+1 for the ring that a node reads.
func (m *model) copiesNeeded(self node) int {
	replicas := m.ring(self.done).Replicas
	need := replicas.size() - replicas.majority() + 1
	if m.weakened(TooFewCopies) {
		need--
	}
	return need
}

// healingSources returns the other replicas that would let n copy now.
func (m *model) healingSources(s *state, n nodeID) Set {
	return m.current(s, s.newRead(n)) &^ n.set() &^ m.abstainers(s, CopyFromAbstainer)
}

// startOver discards the progress of n's copy, after a change of its rings.
func (m *model) startOver(s *state, n nodeID) {
	if !m.weakened(NoStartOver) {
		s.nodes[n].copied = 0
	}
}

// waitsForOperator reports whether a damaged replica has too few sources left, or its drain needs a
// member that has failed and was not forgotten.
func (m *model) waitsForOperator(s *state) bool {
	abstaining := s.abstaining()
	for n := range (abstaining & m.serving(s)).all() {
		self := s.nodes[n]
		sources := m.ring(self.done).Replicas &^ abstaining &^ s.failed
		if sources.size() < m.copiesNeeded(self) || m.drained(self)&s.failed != 0 {
			return true
		}
	}
	// A forgotten member does not heal, and a sync may need it in place of a failed one.
	return abstaining&^m.serving(s) != 0 && s.failed&^abstaining != 0
}

// healingMayWait reports whether a state without a rebalance step is excused by damage: an operator
// is needed, or a request that will time out holds up a drain or a report.
func (m *model) healingMayWait(s *state) bool {
	if m.Damages == 0 {
		return false
	}
	for _, w := range s.writes {
		if w.coordinator != 0 {
			return true
		}
	}
	return s.read.coordinator != 0 || m.waitsForOperator(s)
}
