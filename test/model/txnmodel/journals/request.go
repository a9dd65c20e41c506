package journals

import "math/bits"

// stepRequest emits the steps of operation r, up to the start of its batch.
func (m *model) stepRequest(s *state, r int) {
	op := m.Ops[r]
	q := &s.requests[r]
	switch {
	case q.status == done, q.status == unsent && op.Follows && s.requests[r-1].status < blocked:
		return
	case op.Kind == Backup && !m.stepBackup(s, r):
		return
	case q.status == unsent && (op.Kind == Set || op.Kind == Get) && m.plain(*s, r):
		return
	case q.status >= accepted:
		m.giveUp(s, r)
	case op.Kind == Txn, op.Kind == Get:
		m.detour(s, r)
	}
	for i := range s.executors {
		x := &s.executors[i]
		acceptedElsewhere := q.status >= accepted && int(q.executor) != i
		if x.phase != idle || x.journal != q.journal || acceptedElsewhere {
			continue
		}
		switch {
		case x.results&(1<<r) != 0:
			n := *s
			m.complete(&n, r, q.result)
			m.emit(&n, "executor %d repeats the result of request %d", i, r)
		case q.status == sent && q.ticket != 0:
			m.arrive(*s, i, r)
		case m.runnable(s, i, r) && !m.yields(s, i, r):
			n := *s
			n.requests[r].status = accepted
			n.requests[r].executor = uint8(i)
			n.requests[r].received = m.Detours > 0
			n.executors[i].phase = executing
			n.executors[i].batch = batch{request: uint8(r)}
			m.emit(&n, "executor %d runs request %d", i, r)
		}
	}
}

// detour sends a request to each other journal. Its node may be wrong in thinking that the present one is down.
func (m *model) detour(s *state, r int) {
	q := &s.requests[r]
	mayHaveCommitted := q.received && m.Ops[r].Writes != 0
	if s.detours == m.Detours || (mayHaveCommitted && m.Weakness != DetourAfterSending) {
		return
	}
	for j := range m.Journals {
		if j == q.journal {
			continue
		}
		n := *s
		n.detours++
		n.requests[r].send(j)
		m.emit(&n, "request %d takes a detour to journal %d", r, int(j))
	}
}

// plain runs an operation directly on its key, and reports whether it could.
func (m *model) plain(s state, r int) bool {
	op := m.Ops[r]
	k := bits.TrailingZeros8(uint8(op.uses()))
	if op.Kind == Get && s.keys[k].claim.exists {
		return false
	}
	after, result, written := op.apply(r, values{s.keys[0].value, s.keys[1].value})
	if written != 0 {
		s.store(k, entry{value: after[k]})
	}
	m.complete(&s, r, result)
	m.emit(&s, "plain operation %d runs on key %d", r, k)
	return true
}

func (s *state) store(k int, e entry) {
	s.keys[k] = e
	for i := range s.executors {
		c := &s.executors[i].keys[k]
		c.stale = c.valid && !c.held
	}
}

// giveUp stops waiting for an executor, which goes on with its batch.
func (m *model) giveUp(s *state, r int) {
	q := &s.requests[r]
	i := int(q.executor)
	if s.executors[i].phase == idle {
		m.deposed(s, i)
	}
	if s.timeouts == m.Timeouts {
		return
	}
	n := *s
	n.timeouts++
	n.requests[r].send(q.journal)
	if m.Weakness == RetryElsewhere {
		n.requests[r].journal = 0
	}
	m.emit(&n, "request %d times out at executor %d", r, i)
}

func (q *request) send(journal uint8) {
	q.status = sent
	q.journal = journal
	q.executor = 0
}

// at reports whether the request's node accepts an answer from executor i.
func (q *request) at(i int) bool {
	return (q.status == accepted || q.status == blocked) && int(q.executor) == i
}

// conflict ends a batch that needs objects of another journal, or that must not run during a pause.
func (m *model) conflict(s *state, i int, needed ask) {
	x := &s.executors[i]
	r := int(x.batch.request)
	n := *s
	n.executors[i].endBatch()
	if x.batch.handoff != 0 {
		n.asks[x.batch.receiver] = ask{}
		m.emit(&n, "executor %d has nothing to hand off to journal %d", i, int(x.batch.receiver))
		return
	}
	q := &n.requests[r]
	if !q.at(i) {
		m.emit(&n, "executor %d drops request %d", i, r)
		return
	}
	mayMove := q.moves < m.Moves
	q.moves = min(q.moves+1, m.Moves)
	q.send(x.journal)
	if needed.objects != 0 && (mayMove || x.journal == 0) {
		asked := n
		if asked.asks[x.journal].objects == 0 {
			asked.asks[x.journal] = needed
		}
		m.emit(&asked, "executor %d asks journal %d for a handoff", i, int(needed.holder))
	}
	q.journal = 0
	if x.journal == 0 && mayMove {
		q.journal = m.Ops[r].Home
	}
	if q.journal != x.journal && (m.Weakness == MoveWithoutEpoch || !m.deposed(s, i)) {
		q.received = false
		m.emit(&n, "request %d moves to journal %d", r, int(q.journal))
	}
}
