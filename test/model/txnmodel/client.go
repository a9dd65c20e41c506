package txnmodel

import "math/bits"

// op returns the current operation of client c, if it has one left.
func (m *model) op(s *state, c int) (Op, bool) {
	if i := int(s.clients[c].op); i < len(m.Clients[c]) {
		return m.Clients[c][i], true
	}
	return Op{}, false
}

func (m *model) retries(c int) bool { return c == 0 && m.Frames > 0 }

// invoke starts the client's operation unless it has started. Operations start as late and
// return as early as possible, which gives the strictest real-time order.
func (m *model) invoke(s *state, c int, next status) {
	if op, _ := m.op(s, c); s.clients[c].status == ready {
		m.histories.record(s, event{kind: invoked, client: uint8(c), op: op})
	}
	s.clients[c].status = next
}

func (m *model) complete(s *state, c int, result values) {
	m.histories.record(s, event{kind: returned, client: uint8(c), result: result})
	s.clients[c] = client{op: s.clients[c].op + 1}
	m.returned = result
}

func (m *model) stepClient(s *state, c int) {
	op, ok := m.op(s, c)
	status := s.clients[c].status
	if !ok || status == waiting {
		return
	}
	switch {
	case op.Kind == Flush:
		m.flush(*s, c)
	case status == ready && op.Kind <= Incr, op.Kind == Set:
		m.plain(*s, c, op)
	default:
		for i := range s.executors {
			x := &s.executors[i]
			if x.phase != idle || m.waitsForMerge(x, op) {
				continue
			}
			switch {
			case op.Long:
				if !x.background.active {
					m.detach(*s, i, c)
				}
			default:
				n := *s
				m.invoke(&n, c, waiting)
				m.begin(&n, i, batch{client: uint8(c), op: n.clients[c].op})
				m.emit(&n, step{"executor %d takes the request of client %d", i, c})
			}
		}
	}
}

// plain runs an operation directly on the key's register.
func (m *model) plain(s state, c int, op Op) {
	k := bits.TrailingZeros8(uint8(op.Reads | op.Writes))
	e := &s.keys[k]
	m.invoke(&s, c, forwarded)
	if op.Kind != Set && (e.claim.exists() || e.value.at(s.clock).Type == Tree) {
		m.emit(&s, step{"client %d must ask an executor for key %d", c, k})
		return
	}
	var before values
	before[k] = e.value.at(s.clock)
	after, result, written := op.apply(before)
	text := "client %d reads key %d"
	if written != 0 {
		*e = entry{value: after[k], version: e.version + 1, logical: m.plainVersion(&s, c, k)}
		text = "client %d writes key %d"
	}
	m.complete(&s, c, result)
	m.emit(&s, step{text, c, k})
}

func (m *model) tick(s state) {
	s.clock++
	m.histories.record(&s, event{kind: ticked})
	for k := range s.keys {
		if e := &s.keys[k]; m.Weakness == ClaimsExpire && e.value.at(s.clock) != e.value {
			e.claim = claimID{}
			e.seq = 0
		}
	}
	m.emit(&s, step{"the clock goes from %d to %d", int(s.clock) - 1, int(s.clock)})
}
