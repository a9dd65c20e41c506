package txnmodel

// A background run on many keys is validated beside the batches. It claims the keys that it writes, and
// takes effect when it freezes them. No other request can use those until the run has been merged.

// stepWide takes a step of a run that has read all its keys, and reports whether it may be merged.
func (m *model) stepWide(s *state, i int, op Op) (validated bool) {
	x := &s.executors[i]
	g := &x.background
	if !g.frozen && x.phase == idle {
		m.freeze(*s, i, op)
	}
	for k, read := range g.keys {
		if !g.unchecked.has(k) {
			continue
		}
		n := *s
		stored := s.keys[k]
		trusted := read.claim.exists() && m.Weakness == TrustFrozenClaims
		isUnchanged := stored.claim == read.claim && (read.claim.epoch == x.epoch || stored.logical == read.logical)
		isValid := (trusted || isUnchanged) && !m.contradicts(&g.scan, k, read.value.at(g.now))
		if !(op.Reads | op.Writes).has(k) {
			isValid = m.stayedMissing(s, &g.scan, k)
		}
		if isValid {
			n.executors[i].background.unchecked &^= 1 << k
			m.emit(&n, step{"the background run of executor %d validates key %d", i, k})
		} else {
			m.detach(n, i, int(g.client))
		}
	}
	return g.frozen && g.unchecked == 0
}

// freeze claims one more key, or else compares the run with the executor's cache.
func (m *model) freeze(s state, i int, op Op) {
	x := &s.executors[i]
	g := &x.background
	for k, c := range x.keys {
		switch {
		case !op.Writes.has(k), c.held:
			continue
		case c.valid:
			m.claim(s, i, k)
		default:
			m.fetchKey(s, i, k)
		}
		return
	}
	m.freezeBeforeRunning(s, i, op)
	changed := g.changed
	for k, c := range x.keys {
		read := &g.keys[k]
		if !(op.Reads | op.Writes).has(k) {
			continue
		}
		was := read.value.at(g.now)
		if c.held {
			*read = c.entry
		} else if read.claim.epoch == x.epoch { // the executor has given it up
			changed = true
		}
		if was != read.value.at(s.clock) && m.Weakness != FreezeChangedKeys {
			changed = true
		}
		read.value = was
	}
	if changed {
		m.detach(s, i, int(g.client))
		return
	}
	g.frozen = true
	g.unchecked = op.Reads | op.Writes | op.Range
	m.emit(&s, step{"executor %d freezes the keys of client %d", i, int(g.client)})
}

// freezeBeforeRunning is the alternative for a run whose program has yet to start. It takes the present time and the
// executor's copies of the claimed keys, so it has nothing to compare.
func (m *model) freezeBeforeRunning(s state, i int, op Op) {
	x := &s.executors[i]
	g := &x.background
	used := op.Reads | op.Writes
	for k, c := range x.keys {
		if !used.has(k) {
			continue
		}
		switch {
		case c.held && m.Weakness == FreezeWithOldValues:
			g.keys[k].claim = c.claim
		case c.held:
			g.keys[k] = c.entry
		case g.keys[k].claim.exists(), g.keys[k].value.Type == Tree:
			return
		}
	}
	if g.changed { // The model reads the pages before this step.
		return
	}
	if m.Weakness != FreezeWithOldTime {
		g.now = s.clock
	}
	g.frozen = true
	g.unchecked = used | op.Range
	m.emit(&s, step{"executor %d freezes the keys of client %d before its program runs", i, int(g.client)})
}

// waitsForMerge reports whether a request uses a frozen key.
func (m *model) waitsForMerge(x *executor, op Op) bool {
	g := &x.background
	if !g.frozen {
		return false
	}
	frozen := g.scan.narrow(m.Clients[g.client][g.op]).Writes
	return frozen&(op.Reads|op.Writes) != 0 && (op.Writes != 0 || m.Weakness != ReadFrozenKeys)
}

// lostClaims reports whether the executor lacks a claim under which a run has frozen a key.
func (m *model) lostClaims(x *executor, op Op) bool {
	for k, c := range x.keys {
		if op.Writes.has(k) && (!c.held || c.claim != x.background.keys[k].claim) && m.Weakness != MergeUnderNewClaims {
			return true
		}
	}
	return false
}
