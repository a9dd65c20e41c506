package journals

// takeOver starts the next executor, which fences its journal and then reads the register. The
// previous executor is not told.
func (m *model) takeOver(s state) {
	i := int(m.Journals + s.takeovers)
	j := m.Takeovers[s.takeovers]
	s.takeovers++
	x := &s.executors[i]
	x.phase = starting
	x.journal = j
	if m.Weakness == RegisterBeforeFence {
		s.register(x)
	} else {
		s.fence(x)
		if j == 0 || !m.backsUp() { // the register makes no difference
			x.phase = replaying
		}
	}
	m.emit(&s, "executor %d starts for journal %d", i, int(j))
}

func (m *model) start(s state, i int) {
	x := &s.executors[i]
	x.phase = replaying
	if m.Weakness == RegisterBeforeFence {
		s.fence(x)
	} else if m.Weakness != SkipRegister {
		s.register(x)
	}
	m.emit(&s, "executor %d has fenced journal %d and read the register", i, int(x.journal))
}

func (s *state) fence(x *executor) {
	h := &s.heads[x.journal]
	h.epoch++
	h.resigned = false
	x.epoch = h.epoch
	x.seq = h.seq
	x.results = h.results
	x.replay = h.log
	x.handoffSeq = h.log.header.seq
}

// deposed checks the epoch. If that has changed, it emits the state in which the executor has stopped.
func (m *model) deposed(s *state, i int) bool {
	x := &s.executors[i]
	if s.heads[x.journal].epoch == x.epoch {
		return false
	}
	n := *s
	n.stop(i)
	m.emit(&n, "executor %d of epoch %d steps down", i, int(x.epoch))
	return true
}

func (s *state) stop(i int) {
	s.executors[i] = executor{}
	for r := range s.requests {
		if q := &s.requests[r]; q.at(i) {
			q.send(q.journal)
		}
	}
}

// resign stops an executor that has written everything back, if it will have a successor.
func (m *model) resign(s *state, i int) {
	x := &s.executors[i]
	if !m.backsUp() || int(s.takeovers) == len(m.Takeovers) || m.Takeovers[s.takeovers] != x.journal ||
		x.keys != [numKeys]cachedKey{} || x.page.dirty || x.header.dirty || m.deposed(s, i) {
		return
	}
	n := *s
	n.heads[x.journal].resigned = true
	n.stop(i)
	m.emit(&n, "executor %d resigns from journal %d", i, int(x.journal))
}

// replay releases any one logged key, or replays the header or the page. Only changed pages stay cached.
func (m *model) replay(s *state, i int) {
	l := &s.executors[i].replay
	emit := func(n *state, text string, arg int) {
		if x := &n.executors[i]; x.replay == (log{}) {
			// The previous executor may have stored the page and the handoff since the page was read.
			if !x.header.dirty && x.page.seq < x.handoffSeq && m.Weakness != KeepReplayedPages {
				x.page = cachedPage{}
			}
			x.phase = idle
			x.handoffSeq = 0
		}
		m.emit(n, text, i, arg)
	}
	if *l == (log{}) {
		emit(new(*s), "executor %d replays %d records", 0)
	}
	for k, e := range l.keys {
		if e.claim.exists {
			n := *s
			n.apply(write{key: uint8(k), from: e}, m.Weakness)
			n.executors[i].replay.keys[k] = entry{}
			emit(&n, "executor %d releases logged key %d", k)
		}
	}
	if l.header.seq != 0 {
		n := *s
		x := &n.executors[i]
		x.replay.header = page{}
		if l.header.seq > s.header.seq {
			x.header = cachedPage{l.header, true, true}
		}
		emit(&n, "executor %d replays the header onto seq %d", int(s.header.seq))
	}
	if l.changes[0].seq != 0 {
		n := *s
		x := &n.executors[i]
		clear(x.replay.changes[:])
		if p := l.redo(s.page, m.Weakness); p != s.page {
			x.page = cachedPage{p, true, true}
		}
		emit(&n, "executor %d replays the page onto seq %d", int(s.page.seq))
	}
}

func (l *log) redo(p page, w Weakness) page {
	for _, c := range l.changes {
		switch {
		case c.diff && p.seq == c.base, !c.diff && p.seq < c.seq:
			p = c.page
		case c.diff && w == IgnoreDiffBase:
			p = page{garbage, c.seq}
		}
	}
	return p
}

// recovered returns the values after a crash of all nodes and a sound takeover of each journal.
func (s state) recovered() values {
	for _, h := range s.heads {
		for k, e := range h.log.keys {
			s.apply(write{key: uint8(k), from: e}, Sound)
		}
		s.page = h.log.redo(s.page, Sound)
	}
	return values{s.keys[0].value, s.keys[1].value, s.page.value}
}
