package journals

// block makes a request wait. Its batch has claimed its keys.
func (m *model) block(s *state, x *executor, r int) {
	q := &s.requests[r]
	q.status = blocked
	if q.ticket != 0 {
		return
	}
	for other := range m.Ops {
		if s.requests[other].ticket != 0 {
			q.behind |= 1 << other
		}
	}
	x.lastTicket++
	q.ticket = x.lastTicket
}

// overtakes reports whether request r pops from a key that an earlier request still waits for.
func (m *model) overtakes(s *state, r int, key Objects) bool {
	q := &s.requests[r]
	for other, op := range m.Ops {
		if other != r && s.requests[other].ticket != 0 && op.uses()&key != 0 && (q.ticket == 0 || q.behind&(1<<other) != 0) {
			return true
		}
	}
	return false
}

// arrive queues a request that has a ticket.
func (m *model) arrive(s state, i, r int) {
	x := &s.executors[i]
	q := &s.requests[r]
	q.status = accepted
	q.executor = uint8(i)
	q.listed = 0
	if m.Weakness != TicketsPerJournal {
		x.lastTicket = max(x.lastTicket, q.ticket)
	}
	m.emit(&s, "executor %d receives the ticket of request %d", i, r)
}

// parked reports whether a journal waits for a handoff of one of the objects, or for its tickets.
func (m *model) parked(s *state, journal uint8, objects Objects) bool {
	awaited := s.asks[journal].objects
	for r := range m.Ops {
		if q := &s.requests[r]; q.journal == journal {
			awaited |= q.listed
		}
	}
	return awaited&objects != 0 && !m.Impatient
}

// runnable reports whether a request is not waiting for a handoff, a push or the end of a pause.
func (m *model) runnable(s *state, i, r int) bool {
	x := &s.executors[i]
	uses := m.Ops[r].uses()
	if m.parked(s, x.journal, uses) && (m.Weakness != ParkAfterAnswer || s.asks[x.journal].objects == 0) {
		return false
	}
	if x.paused && s.requests[r].ticket != 0 { // it leaves only with its keys
		return m.Weakness == MovePausedWaiters
	}
	for k, c := range x.keys {
		if uses.has(k) && (c.value != 0 || !c.held) {
			return true
		}
	}
	return s.requests[r].status != blocked
}

// yields reports whether a waiter with an earlier ticket must run before request r.
func (m *model) yields(s *state, i, r int) bool {
	ticket := s.requests[r].ticket
	waiters := m.waiters(s, i, m.Ops[r].uses())
	for other := range m.Ops {
		if waiters&(1<<other) != 0 && (ticket == 0 || s.requests[other].ticket < ticket) && m.runnable(s, i, other) {
			return true
		}
	}
	return false
}

// waiters returns the set of requests at executor i that have a ticket and use one of the keys.
func (m *model) waiters(s *state, i int, keys Objects) (set uint8) {
	for r, op := range m.Ops {
		if q := &s.requests[r]; q.ticket != 0 && q.at(i) && op.uses()&keys != 0 {
			set |= 1 << r
		}
	}
	return set
}

// withWaiterKeys adds the other keys of the waiters on some keys.
func (m *model) withWaiterKeys(s *state, i int, keys Objects) Objects {
	waiters := m.waiters(s, i, keys)
	for r, op := range m.Ops {
		if waiters&(1<<r) != 0 {
			keys |= op.uses()
		}
	}
	return keys
}

// moveWaiters sends the waiters of a handoff's keys to its receiver.
func (m *model) moveWaiters(s *state, i int, b batch) {
	waiters := m.waiters(s, i, b.handoff)
	for r := range m.Ops {
		if q := &s.requests[r]; waiters&(1<<r) != 0 && m.Weakness != LeaveWaiters {
			q.send(b.receiver)
			if m.Weakness != IgnoreTickets {
				q.listed = b.handoff
			}
		}
	}
}
