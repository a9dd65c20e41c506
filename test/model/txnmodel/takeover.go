package txnmodel

// takeOver raises the epoch. The previous executor is not told.
func (m *model) takeOver(s state, i int) {
	s.takeovers++
	s.head.epoch++
	h := s.head
	x := &s.executors[i]
	*x = executor{epoch: h.epoch, seq: h.seq, replay: h.log, results: h.results}
	if m.Weakness == NoTakeoverWriteBack {
		for n := range x.replay {
			x.replay[n].keys = [numKeys]keyRecord{}
		}
	}
	m.emitRecovery(&s, i, step{"executor %d takes over with epoch %d", i, int(h.epoch)})
}

// emitRecovery lets the executor serve only when it has processed the whole log.
func (m *model) emitRecovery(s *state, i int, st step) {
	x := &s.executors[i]
	x.phase = recovering
	if x.replay == (log{}) {
		x.phase = idle
	}
	m.emit(s, st)
}

// stepRecovery releases any one logged key, or else replays a page.
func (m *model) stepRecovery(s *state, i int) {
	releasing := false
	for k := range numKeys {
		n := *s
		x := &n.executors[i]
		if r := x.replay.takeKey(k, m.Weakness); r.seq != 0 {
			releasing = true
			n.keys[k].writeBack(r, true, m.Weakness)
			x.keys[k].stored = r.seq
			m.emitRecovery(&n, i, step{"executor %d writes back and releases logged key %d", i, k})
		}
	}
	if releasing {
		return
	}
	for j, stored := range s.pages {
		n := *s
		x := &n.executors[i]
		if p := x.replay.takePage(j, stored, m.Weakness); x.replay != s.executors[i].replay {
			x.pages[j] = cachedPage{page: p, valid: true, stored: stored.seq}
			m.emitRecovery(&n, i, step{"executor %d replays page %d", i, j})
			return
		}
	}
}

// takeKey removes the records of key k and returns the newest. Releasing with an older record
// would remove the claim that the newest must match.
func (l *log) takeKey(k int, w Weakness) (newest keyRecord) {
	for i := range l {
		if r := &l[i].keys[k]; r.seq != 0 {
			newest = *r
			*r = keyRecord{}
			if w == ReleaseEveryRecord {
				break
			}
		}
	}
	return newest
}

// takePage removes the records of page j and replays them onto p.
func (l *log) takePage(j int, p page, w Weakness) page {
	for i := range l {
		if r := &l[i].pages[j]; r.seq != 0 {
			p = r.applyTo(p, w)
			*r = pageRecord{}
		}
	}
	return p
}

func (r pageRecord) applyTo(p page, w Weakness) page {
	switch {
	case !r.diff:
		return r.page
	case p.seq == r.base || w == IgnoreDiffBase:
		return page{n: p.n + r.n, seq: r.seq}
	}
	return p
}

// recovered returns the storage after a crash of all nodes and a sound takeover.
func (st storage) recovered() storage {
	for k := range st.keys {
		if r := st.head.log.takeKey(k, Sound); r.seq != 0 {
			st.keys[k].writeBack(r, true, Sound)
		}
	}
	for j, p := range st.pages {
		st.pages[j] = st.head.log.takePage(j, p, Sound)
	}
	return st
}
