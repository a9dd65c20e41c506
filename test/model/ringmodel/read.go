package ringmodel

import "fmt"

// read is a quorum read in flight.
type read struct {
	coordinator Set     // one node, or none if there is no read
	live        span    // the coordinator's rings when the read began
	ring        version // the ring whose replicas it asks
	atLeast     value   // what was visible when it began
	replied     Set
	newest      value // among the replies
	holders     Set   // the replicas that replied with newest
}

func (s *state) newRead(n nodeID) read {
	return read{coordinator: n.set(), live: s.nodes[n].live, ring: s.nodes[n].done, atLeast: s.visible}
}

// responders returns the replicas that would answer r now.
func (m *model) responders(s *state, r read) Set {
	return m.current(s, r) &^ m.abstainers(s, ReadsWhileDamaged)
}

// current returns the replicas that have yet to answer r, and do not find its rings stale. It
// mirrors topology.State.RefusesRead.
func (m *model) current(s *state, r read) (nodes Set) {
	for n := range (m.ring(r.ring).Replicas &^ s.failed &^ r.replied).all() {
		replica := s.nodes[n]
		if replica.fence <= r.live.newest && replica.live.oldest <= r.ring && replica.done <= r.ring {
			nodes |= n.set()
		}
	}
	return nodes
}

// withReplies returns r after the given replicas have answered.
func (r read) withReplies(s *state, replicas Set) read {
	for n := range replicas.all() {
		switch val := s.nodes[n].value; {
		case val > r.newest:
			r.newest = val
			r.holders = n.set()
		case val == r.newest:
			r.holders |= n.set()
		}
	}
	r.replied |= replicas
	return r
}

// readSteps adds the instantaneous reads that find a value no client has seen yet. Other reads
// impose no new obligation, and staleRead checks their results.
func (m *model) readSteps(s *state, out *successors) {
	if !m.Reads || s.visible == s.written {
		return
	}
	for n := range m.serving(s).all() {
		if !m.mayCoordinate(s, n) {
			continue
		}
		started := s.newRead(n)
		responders := m.responders(s, started)
		for asked := responders; asked != 0; asked = (asked - 1) & responders { // every subset
			if asked.size() != m.ring(started.ring).Replicas.majority() {
				continue
			}
			if r := started.withReplies(s, asked); r.newest > s.visible {
				m.finishRead(out.add(n, "reads value # from @", uint8(r.newest), asked), r)
			}
		}
	}
}

// slowReadSteps starts, advances or abandons the read whose replies arrive one by one.
func (m *model) slowReadSteps(s *state, out *successors) {
	if m.SlowRead && !s.readStarted {
		for n := range m.serving(s).all() {
			if !m.mayCoordinate(s, n) {
				continue
			}
			next := out.add(n, "starts a slow read", 0, 0)
			next.read = s.newRead(n)
			next.readStarted = true
		}
	}
	for coordinator := range s.read.coordinator.all() {
		out.add(coordinator, "abandons the slow read", 0, 0).read = read{}
		for n := range m.responders(s, s.read).all() {
			next := out.add(n, "answers the slow read with value #", uint8(s.nodes[n].value), 0)
			next.read = s.read.withReplies(s, n.set())
			if next.read.replied.hasMajorityOf(m.ring(s.read.ring).Replicas) {
				m.finishRead(next, next.read)
				next.read = read{}
			}
		}
	}
}

// finishRead returns r's value to the client if a joint quorum holds it. Otherwise it starts a
// write-back, or fails the read if one is already in flight.
func (m *model) finishRead(s *state, r read) {
	if m.weakened(WriteBackToOneRing) {
		r.live = span{r.ring, r.ring}
	}
	if r.newest <= s.visible {
		return
	}
	switch {
	case m.jointQuorum(r.holders, r.live), m.weakened(NoWriteBack):
		s.visible = r.newest
	case s.writes[writeBack].coordinator == 0:
		s.writes[writeBack] = m.newWrite(r.coordinator, r.live, r.newest, r.holders)
	}
}

// staleRead is the safety check. It returns an error if a new read at any node, or the slow read,
// could now complete with a value that is too old.
func (m *model) staleRead(s *state) error {
	for n := range m.serving(s).all() {
		if err := m.canMiss(s, s.newRead(n)); err != nil {
			return err
		}
	}
	return m.canMiss(s, s.read)
}

func (m *model) canMiss(s *state, r read) error {
	if r.newest >= r.atLeast {
		return nil
	}
	stale := r.replied
	for n := range m.responders(s, r).all() {
		if s.nodes[n].value < r.atLeast {
			stale |= n.set()
		}
	}
	if !stale.hasMajorityOf(m.ring(r.ring).Replicas) {
		return nil
	}
	return fmt.Errorf("%w: %v reads ring %d from %v and misses value %d", ErrStaleRead, r.coordinator, r.ring, stale, r.atLeast)
}
