package ringmodel

// writeBack is the index of a read's write-back in state.writes. Client writes come before it.
const writeBack = 2

// write is a write in flight. Its messages can outlive its coordinator's interest in it.
type write struct {
	coordinator Set  // one node, or none once the write is acknowledged or abandoned
	live        span // the rings in which it needs a quorum
	value       value
	undelivered Set
	holders     Set
}

// refusesWrite mirrors topology.State.RefusesWrite.
func (n node) refusesWrite(known version) bool { return n.fence > known || n.live.oldest > known }

func (m *model) newWrite(coordinator Set, live span, val value, holders Set) write {
	if m.weakened(NoJointQuorum) {
		live.oldest = live.newest
	}
	return write{coordinator, live, val, m.union(live).Replicas &^ holders, holders}
}

// writeSteps adds the steps that start, deliver, retry and abandon writes.
func (m *model) writeSteps(s *state, out *successors) {
	if s.written == 0 || (s.written == 1 && m.TwoWrites) {
		for n := range m.serving(s).all() {
			if live := s.nodes[n].live; m.union(live).Replicas.has(n) && m.mayCoordinate(s, n) {
				next := out.add(n, "starts to write value #", uint8(s.written+1), 0)
				next.written++
				next.writes[s.written] = m.newWrite(n.set(), live, next.written, 0)
			}
		}
	}
	for i, w := range s.writes {
		for n := range (w.undelivered &^ s.failed &^ m.abstainers(s, WritesWhileDamaged)).all() {
			if !s.nodes[n].refusesWrite(w.live.newest) {
				m.deliver(s, i, n, out)
			}
		}
		for n := range w.coordinator.all() {
			// A timeout is observable only if it unblocks an acknowledgement, another write-back,
			// a drain, or the report of a former replica.
			live := s.nodes[n].live
			outdated := live.newest > w.live.newest
			blocks := w.holders&m.abstainers(s, NoDrain) != 0 || m.formerCoordinators(s, s.nodes[n].done).has(n)
			if outdated || i == writeBack || blocks {
				out.add(n, "abandons the write of value #", uint8(w.value), 0).endWrite(i)
			}
			if outdated && m.serving(s).has(n) && m.mayCoordinate(s, n) {
				out.add(n, "retries the write of value #", uint8(w.value), 0).writes[i] = m.newWrite(n.set(), live, w.value, 0)
			}
		}
	}
}

// deliver applies write i at replica n. If that completes the quorum, the client is answered in
// the same step, which is the worst case for later reads.
func (m *model) deliver(s *state, i int, n nodeID, out *successors) {
	w := s.writes[i]
	w.undelivered &^= n.set()
	w.holders |= n.set()
	acknowledged := w.coordinator != 0 && m.jointQuorum(w.holders, w.live)
	text := "stores value #"
	if acknowledged {
		text = "stores value #, and @ answers the client"
	}
	next := out.add(n, text, uint8(w.value), w.coordinator)
	m.learn(next, n, w.live.newest)
	next.nodes[n].value = max(next.nodes[n].value, w.value)
	next.writes[i] = w
	if acknowledged {
		next.visible = max(next.visible, w.value)
	}
	if acknowledged || w.coordinator == 0 {
		next.endWrite(i)
	}
}

// endWrite keeps only what late messages of write i need, so that equivalent states are equal.
func (s *state) endWrite(i int) {
	w := &s.writes[i]
	w.coordinator = 0
	w.holders = 0
	w.live.oldest = 0
	if w.undelivered == 0 || i == writeBack {
		*w = write{}
	}
}
