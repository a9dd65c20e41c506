package txnmodel

// plan is the effect of executing a request against the cache.
type plan struct {
	values values
	result result
	keys   Keys // to be written
	pages  [numPages]pageRecord
}

// begin starts a batch on executor i, or executes its batch again.
func (m *model) begin(s *state, i int, b batch) {
	x := &s.executors[i]
	x.phase = executing
	x.batch = batch{client: b.client, op: b.op, frame: b.frame, now: s.clock, merging: b.merging}
}

// execute requires that every key and page used is cached.
func (x *executor) execute(op Op) plan {
	var before values
	for k := range before {
		before[k] = x.keys[k].value.at(x.batch.now)
	}
	before[0] = resolve(before[0], [numPages]page{x.pages[0].page, x.pages[1].page})
	if x.batch.merging {
		before = x.background.seen()
	}
	var p plan
	p.values, p.result.values, p.keys = op.apply(before)
	for j, old := range x.pages {
		switch r := &p.pages[j]; {
		case op.Kind == Push && p.keys != 0:
			*r = pageRecord{page: page{n: 1, seq: x.seq + 1}, diff: true, base: old.seq}
		case op.Kind == Rewrite && p.keys != 0:
			r.page = page{n: p.values[0].N, seq: x.seq + 1}
		case op.Kind == Sweep && before[0].Type < Tree:
			r.page = page{deleted: true, seq: x.seq + 1}
		}
	}
	if op.Kind == Rewrite {
		p.keys = 0
	}
	if p.values[0].Type == Tree {
		p.values[0].N %= rewriteStep
	}
	p.result.valid = true
	p.result.wrote = p.keys != 0 || p.pages[0].seq != 0
	return p
}

func (m *model) stepBatch(s *state, i int) {
	x := &s.executors[i]
	op := x.batch.scan.narrow(m.Clients[x.batch.client][x.batch.op])
	if x.batch.merging {
		op = x.background.scan.narrow(op)
	} else if m.stepScan(s, i, op, scanOfBatch) {
		return
	}
	p := x.execute(op)
	if x.batch.merging && op.Wide {
		op.Reads = 0
	}
	switch {
	case x.batch.merging && m.needsNoValidation(op):
		op.Reads = 0 // only the epoch is checked
	case x.phase != executing:
	case m.fetch(s, i, op):
		return
	case x.batch.merging && m.conflicts(x, op):
		n := *s
		n.executors[i].phase = idle
		n.executors[i].batch = batch{}
		m.detach(n, i, int(x.batch.client))
		return
	}
	claimPhase := executing
	if m.Weakness == ValidateBeforeClaim {
		claimPhase = committing
	}
	claiming := false
	for k := range x.keys {
		needsClaim := x.phase == claimPhase && p.keys.has(k) && !x.keys[k].held
		switch {
		case x.keys[k].peeked && (needsClaim || m.Weakness != TrustPeeks):
			claiming = true
			m.confirm(*s, i, k, needsClaim)
		case needsClaim:
			claiming = true
			m.claim(*s, i, k)
		}
	}
	if claiming {
		return
	}
	switch x.phase {
	case executing:
		m.checkExpiry(*s, i, op, p)
	case validating:
		m.validate(s, i, op, p)
	default:
		m.commit(s, i, p)
	}
}

// fetch reads one missing key or page. It reports whether any was missing.
func (m *model) fetch(s *state, i int, op Op) (missing bool) {
	x := &s.executors[i]
	for k, c := range x.keys {
		if !(op.Reads | op.Writes).has(k) || c.valid {
			continue
		}
		missing = true
		m.fetchKey(*s, i, k)
		if !x.batch.merging {
			m.peek(s, i, k)
		}
	}
	if missing || !op.Reads.has(0) || x.keys[0].value.at(x.batch.now).Type != Tree {
		return missing
	}
	for j, c := range x.pages {
		if !c.valid {
			n := *s
			n.executors[i].pages[j] = cachedPage{page: s.pages[j], valid: true, stored: s.pages[j].seq}
			m.emit(&n, step{"executor %d fetches page %d", i, j})
			return true
		}
	}
	return false
}

func (m *model) fetchKey(s state, i, k int) {
	x := &s.executors[i]
	if x.keys[k].flushing != 0 && m.Weakness != ReadDuringRelease {
		return // The stored claim may still wrap the old value.
	}
	switch {
	case s.keys[k].claim.epoch > x.epoch && m.Weakness != ReplaceNewerClaims:
		*x = executor{}
		m.emit(&s, step{"executor %d finds a newer claim on key %d and steps down", i, k})
	default:
		x.keys[k].entry = s.keys[k]
		x.keys[k].valid = true
		m.emit(&s, step{"executor %d fetches key %d", i, k})
	}
}

func (c *cachedKey) drop() { *c = cachedKey{flushing: c.flushing, stored: c.stored} }

// forget drops a key whose claim, if it has one, is gone or unused, so that its records are obsolete.
func (c *cachedKey) forget() {
	if c.held {
		c.stored = max(c.stored, c.seq)
	}
	c.drop()
}

func (m *model) claim(s state, i, k int) {
	x := &s.executors[i]
	e := &s.keys[k]
	c := &x.keys[k]
	released := m.Optional > 0 && !e.claim.exists() && !c.claim.exists() // a rival may have claimed and released it
	switch {
	case m.Weakness == InheritClaims && c.claim.exists() && c.claim.epoch < x.epoch:
	case e.version == c.version, e.logical == c.logical && (m.Weakness == ClaimByLogicalVersion || released):
		x.claims++
		e.claim = claimID{x.epoch, x.claims}
		e.seq = 0
		e.version++
		e.purged = false
		c.entry = *e
		c.peeked = false
	default:
		c.drop()
		if x.phase != idle {
			m.begin(&s, i, x.batch)
		}
		m.emit(&s, step{"executor %d fails to claim key %d", i, k})
		return
	}
	c.held = true
	if x.phase != idle {
		x.batch.fresh |= 1 << k
	}
	m.emit(&s, step{"executor %d claims key %d", i, k})
}

// checkExpiry follows the last claim. If validation then succeeds, the batch is serialized here.
func (m *model) checkExpiry(s state, i int, op Op, p plan) {
	x := &s.executors[i]
	b := &x.batch
	for k, c := range x.keys {
		if op.Reads.has(k) && c.value.at(b.now) != c.value.at(s.clock) && m.Weakness != NoExpiryCheck {
			m.begin(&s, i, *b)
			m.emit(&s, step{"executor %d finds that key %d has expired", i, k})
			return
		}
	}
	x.phase = validating
	if !b.merging || !op.Wide {
		b.unchecked = op.Reads | op.Writes | op.Range
	}
	b.epochUnchecked = !p.result.wrote && m.Weakness != NoReadOnlyEpoch
	if s.clock == m.Ticks { // the clock has stopped, so this need not be a step of its own
		m.validate(&s, i, op, p)
		return
	}
	m.emit(&s, step{"executor %d checks expiry at time %d", i, int(s.clock)})
}

// validate performs any one of the remaining validation reads.
func (m *model) validate(s *state, i int, op Op, p plan) {
	passed := func(n *state, st step) {
		if x := &n.executors[i]; x.batch.unchecked == 0 && !x.batch.epochUnchecked {
			x.phase = committing
			x.batch.fresh = 0
			if !p.result.wrote {
				m.reply(n, i, p.result)
				st.text += " and replies"
			}
		}
		m.emit(n, st)
	}
	x := &s.executors[i]
	if x.batch.unchecked == 0 && !x.batch.epochUnchecked {
		passed(new(*s), step{"executor %d validates %d keys", i, 0})
	}
	for k := range x.keys {
		if !x.batch.unchecked.has(k) {
			continue
		}
		n := *s
		isUsed := (op.Reads | op.Writes).has(k)
		var isValid bool
		switch {
		case !isUsed:
			isValid = m.stayedMissing(s, &x.batch.scan, k)
		case m.unchanged(x.keys[k], s.keys[k], x.batch.fresh.has(k)):
			isValid = !m.contradicts(&x.batch.scan, k, x.keys[k].value.at(x.batch.now))
		default:
			n.executors[i].keys[k].forget()
		}
		if isValid {
			n.executors[i].batch.unchecked &^= 1 << k
			passed(&n, step{"executor %d validates key %d", i, k})
			continue
		}
		m.begin(&n, i, x.batch)
		m.emit(&n, step{"executor %d fails to validate key %d", i, k})
	}
	if !x.batch.epochUnchecked {
		return
	}
	n := *s
	if s.head.epoch != x.epoch {
		n.executors[i] = executor{}
		m.emit(&n, step{"executor %d reads epoch %d and steps down", i, int(s.head.epoch)})
		return
	}
	n.executors[i].batch.epochUnchecked = false
	passed(&n, step{"executor %d confirms epoch %d", i, int(x.epoch)})
}

func (m *model) unchanged(c cachedKey, e entry, fresh bool) bool {
	switch {
	case c.held && fresh && m.Weakness == TrustNewClaims, c.held && !fresh && m.Weakness == TrustOldClaims:
		return true
	case c.held:
		return e.claim == c.claim
	case c.value.Type == Absent && m.Weakness == IgnoreTombstones:
		return e.value.Type == Absent
	}
	return e.logical == c.logical
}

func (m *model) commit(s *state, i int, p plan) {
	x := &s.executors[i]
	seq := int(x.seq) + 1
	lost := *s
	lost.executors[i] = executor{}
	fenced := s.head.epoch != x.epoch && m.Weakness != NoCommitEpoch
	if s.head.seq != x.seq || fenced {
		m.emit(&lost, step{"executor %d fails to commit seq %d and steps down", i, seq})
		return
	}
	// A CAS that arrives late either precedes the next takeover or fails, so these cases cover it.
	unknown := s.unknown < m.Unknown
	if unknown {
		lost.unknown++
		m.emit(&lost, step{"executor %d loses its commit of seq %d and discards its state", i, seq})
	}
	for _, log := range []log{s.head.log, m.truncated(s.head.log, x)} {
		n := *s
		n.head.log = log
		m.appendRecord(&n, i, p)
		if unknown {
			u := n
			u.executors[i] = executor{}
			u.unknown++
			m.emit(&u, step{"executor %d commits seq %d without learning it and discards its state", i, seq})
		}
		m.reply(&n, i, p.result)
		m.emit(&n, step{"executor %d commits seq %d and replies", i, seq})
	}
}

// appendRecord applies a successful commit to the head and the cache.
func (m *model) appendRecord(s *state, i int, p plan) {
	x := &s.executors[i]
	b := x.batch
	if s.audit.committed[b.client][b.op] {
		s.audit.duplicate = true
		return
	}
	s.audit.committed[b.client][b.op] = true
	s.audit.swept = s.audit.swept || p.pages[0].deleted

	m.savePages(x, p)
	x.seq++
	r := record{pages: p.pages}
	for k := range x.keys {
		if c := &x.keys[k]; p.keys.has(k) {
			c.value = p.values[k]
			c.seq = x.seq
			c.logical = logicalVersion(x.seq)
			r.keys[k] = keyRecord{c.claim, c.seq, c.value}
		}
	}
	for j, change := range p.pages {
		if c := &x.pages[j]; change.seq != 0 {
			c.page = change.applyTo(c.page, Sound)
			c.valid = true
		}
	}
	s.head.seq = x.seq
	s.head.log[x.seq-1] = r
	m.logResults(s, x, p.result)
}

// reply ends the batch.
func (m *model) reply(s *state, i int, r result) {
	x := &s.executors[i]
	b := x.batch
	x.phase = idle
	x.batch = batch{}
	if b.merging {
		x.background = background{}
	}
	if b.frame == 0 {
		m.complete(s, int(b.client), r.values)
		return
	}
	s.frames[b.frame-1].reply = r
	if m.Weakness == StoreNoWriteResults {
		x.results[b.op] = r
	}
}

// evict drops unclaimed keys from the cache between batches.
func (m *model) evict(s *state, i int) {
	for k, c := range s.executors[i].keys {
		if c.valid && !c.held {
			n := *s
			n.executors[i].keys[k].drop()
			m.emit(&n, step{"executor %d evicts key %d", i, k})
		}
	}
}
