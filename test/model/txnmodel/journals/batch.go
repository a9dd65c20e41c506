package journals

func (m *model) stepBatch(s *state, i int) {
	x := &s.executors[i]
	op := m.Ops[x.batch.request]
	switch handoff := x.batch.handoff; {
	case handoff != 0:
		op = Op{Reads: handoff &^ Tree, Writes: handoff}
	case op.Kind == Backup:
		op.Reads = Tree
	case x.paused:
		m.conflict(s, i, ask{})
		return
	}
	if x.phase == validating {
		if x.batch.unchecked != 0 {
			m.validate(s, i)
		} else {
			m.finish(s, i, op)
		}
		return
	}
	if m.fetchKeys(s, i, op) {
		return
	}
	if op.uses().has(tree) && m.fetchTree(s, i, op) {
		return
	}
	if m.claim(s, i, op) {
		return
	}
	n := *s
	n.executors[i].phase = validating
	n.executors[i].batch.unchecked = op.uses() &^ Tree
	m.stepBatch(&n, i)
}

// fetchKeys reads one key, or ends the batch. It reports whether the batch had to do either.
func (m *model) fetchKeys(s *state, i int, op Op) bool {
	x := &s.executors[i]
	for k, e := range s.keys {
		c := &x.keys[k]
		if !op.uses().has(k) || c.valid {
			continue
		}
		m.peek(s, i, k)
		if c.leaving {
			return true // The stored claim may still have the old value.
		}
		foreign := e.claim.exists && e.claim.journal != x.journal
		switch {
		case foreign && m.Weakness != AdoptForeignClaims && (m.Weakness != ReadForeignClaims || op.Writes.has(k)),
			!e.claim.exists && x.batch.handoff != 0:
			m.conflict(s, i, ask{1 << k, e.claim.journal})
		case !foreign && e.claim.epoch > x.epoch:
			m.deposed(s, i)
		default:
			n := *s
			n.executors[i].keys[k] = cachedKey{entry: e, valid: true}
			m.emit(&n, "executor %d fetches key %d", i, k)
		}
		return true
	}
	return false
}

// fetchTree is like fetchKeys. A batch that only overwrites the page does not read it.
func (m *model) fetchTree(s *state, i int, op Op) bool {
	x := &s.executors[i]
	header := s.header
	if x.header.valid {
		header = x.header.page
	}
	reusesHanded := x.header.dirty && m.Weakness == ReuseHandedTree
	owned := header.owner() == x.journal || m.Weakness == IgnoreHeader || reusesHanded
	needsPage := op.Reads.has(tree) && !x.page.valid
	if owned && x.header.valid && !needsPage {
		return false
	}
	n := *s
	y := &n.executors[i]
	hasOwnHeader := owned && x.header.valid
	skipsHeader := !x.header.valid && m.Weakness == PagesWithHeader
	switch {
	case needsPage && (hasOwnHeader || skipsHeader):
		y.page = m.fetched(y, s.page)
		m.emit(&n, "executor %d fetches the page at seq %d", i, int(s.page.seq))
	case owned:
		y.header = m.fetched(y, header)
		m.emit(&n, "executor %d fetches the header at seq %d", i, int(header.seq))
	default:
		if !x.header.valid && m.Weakness == CacheForeignHeader {
			y.header = m.fetched(y, header)
		}
		if !x.page.dirty && m.Weakness == PagesWithHeader {
			y.page = cachedPage{}
		}
		m.conflict(&n, i, ask{Tree, header.owner()})
	}
	return true
}

func (m *model) fetched(x *executor, p page) cachedPage {
	if m.Weakness != SeqPerJournal {
		x.seq = max(x.seq, p.seq)
	}
	return cachedPage{page: p, valid: true}
}

// claim claims or adopts any one key that the batch writes. It reports whether there was any.
func (m *model) claim(s *state, i int, op Op) (claiming bool) {
	for k, c := range s.executors[i].keys {
		handsOffUnclaimed := s.executors[i].batch.handoff != 0 && m.Weakness == HandOffOrphans
		if !op.Writes.has(k) || c.held || handsOffUnclaimed {
			continue
		}
		claiming = true
		n := *s
		x := &n.executors[i]
		if c.stale {
			x.keys[k] = cachedKey{}
			m.emit(&n, "executor %d fails to claim key %d", i, k)
			continue
		}
		x.claims[k]++
		c.claim = claim{true, x.journal, x.epoch, x.claims[k]}
		c.held = true
		x.keys[k] = c
		n.store(k, c.entry)
		m.emit(&n, "executor %d claims key %d", i, k)
	}
	return claiming
}

// validate performs any one of the remaining validation reads.
func (m *model) validate(s *state, i int) {
	for k, c := range s.executors[i].keys {
		if !s.executors[i].batch.unchecked.has(k) {
			continue
		}
		n := *s
		x := &n.executors[i]
		if !c.stale && c.claim.matches(s.keys[k].claim, m.Weakness) {
			x.batch.unchecked &^= 1 << k
			m.emit(&n, "executor %d validates key %d", i, k)
			continue
		}
		x.keys[k] = cachedKey{}
		x.phase = executing
		x.batch.unchecked = 0
		m.emit(&n, "executor %d fails to validate key %d", i, k)
	}
}

func (c claim) matches(stored claim, w Weakness) bool {
	if w == ClaimWithoutJournal {
		c.journal = stored.journal
	}
	return c == stored
}

// finish commits, or only checks the epoch if the batch has written nothing.
func (m *model) finish(s *state, i int, op Op) {
	if m.deposed(s, i) {
		return
	}
	n := *s
	x := &n.executors[i]
	if x.batch.handoff != 0 {
		m.handOff(&n, i)
		return
	}
	r := int(x.batch.request)
	q := &n.requests[r]
	before := values{x.keys[0].value, x.keys[1].value, x.page.value}
	after, result, written := op.apply(r, before)
	if written != 0 {
		n.duplicate = n.duplicate || q.committed
		n.overtaken = n.overtaken || (op.Kind == Pop && m.overtakes(&n, r, written))
		q.committed = true
		q.result = result
		n.saveForBackup(x, written)
		n.commit(x, op, after, written)
	}
	x.endBatch()
	text := "executor %d finishes request %d"
	switch {
	case !q.at(i):
	case op.Kind == Backup:
		q.send(0)
		n.backup.read(tree, result[tree])
	case op.Kind == Pop && written == 0:
		m.block(&n, x, r)
		text = "executor %d blocks request %d"
	default:
		m.complete(&n, r, result)
	}
	m.emit(&n, text, i, r)
}

func (s *state) commit(x *executor, op Op, after values, written Objects) {
	h := &s.heads[x.journal]
	x.results |= 1 << x.batch.request
	h.results = x.results
	for k := range x.keys {
		if c := &x.keys[k]; written.has(k) {
			c.value = after[k]
			c.dirty = true
			h.log.keys[k] = c.entry
		}
	}
	if !written.has(tree) {
		return
	}
	c := change{page: page{after[tree], x.nextSeq(h)}}
	if op.Reads.has(tree) {
		c.diff = true
		c.base = x.page.seq
	}
	x.page = cachedPage{c.page, true, true}
	for n := range h.log.changes {
		if h.log.changes[n].seq == 0 {
			h.log.changes[n] = c
			return
		}
	}
}

// nextSeq numbers a commit that writes a page. Other commits need no number in this model.
func (x *executor) nextSeq(h *head) uint8 {
	x.seq++
	h.seq = x.seq
	return x.seq
}

// endBatch drops unclaimed keys. Keeping them would be like fetching them earlier in the next batch.
func (x *executor) endBatch() {
	x.phase = idle
	x.batch = batch{}
	for k, c := range x.keys {
		if !c.held && !c.leaving {
			x.keys[k] = cachedKey{}
		}
	}
}
