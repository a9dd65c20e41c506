package txnmodel

import "math/bits"

// background is a request that runs beside an executor's batches, on its own copies of keys and pages.
// A batch then merges its result, if what it has read is unchanged.
type background struct {
	active     bool
	client, op uint8
	now        uint8
	read       Keys
	keys       [numKeys]entry
	asking     Keys // whose stored entry is a claim or a tree, which only the executor can resolve

	scan scan

	frozen    bool // see freeze.go
	unchecked Keys

	opened, changed bool                 // the tree: it has a snapshot, and a commit has changed it since
	saved, pages    [numPages]cachedPage // kept by the executor for the snapshot; read by the run
}

func (m *model) detach(s state, i, c int) {
	m.invoke(&s, c, waiting)
	s.executors[i].background = background{active: true, client: uint8(c), op: s.clients[c].op, now: s.clock}
	m.emit(&s, step{"executor %d starts the request of client %d in the background", i, c})
}

// stepBackground reads one key or page, or starts the batch that merges the run.
func (m *model) stepBackground(s *state, i int) {
	x := &s.executors[i]
	g := &x.background
	if !g.active || x.batch.merging {
		return
	}
	op := g.scan.narrow(m.Clients[g.client][g.op])
	if m.stepScan(s, i, op, scanOfBackground) {
		return
	}
	n := *s
	next := &n.executors[i].background
	if unread := (op.Reads | op.Writes) &^ g.read; unread != 0 {
		k := bits.TrailingZeros8(uint8(unread))
		next.keys[k] = s.keys[k]
		next.read = g.read | 1<<k
		if e := s.keys[k]; e.claim.exists() || e.value.Type == Tree {
			next.asking |= 1 << k
		}
		m.emit(&n, step{"the background run of executor %d reads key %d", i, k})
		return
	}
	if g.asking != 0 {
		m.share(n, i, bits.TrailingZeros8(uint8(g.asking)))
		return
	}
	for j, p := range g.pages {
		if g.opened && !p.valid {
			next.pages[j] = g.saved[j]
			if !g.saved[j].valid {
				next.pages[j] = cachedPage{page: s.pages[j], valid: true}
			}
			m.emit(&n, step{"the background run of executor %d reads page %d", i, j})
			return
		}
	}
	if (!op.Wide || m.stepWide(s, i, op)) && x.phase == idle {
		m.begin(&n, i, batch{client: g.client, op: g.op, merging: true})
		m.emit(&n, step{"executor %d begins to merge the request of client %d", i, int(g.client)})
	}
}

// share is the executor's answer for a key, between batches. It opens a snapshot of the key's tree.
func (m *model) share(s state, i, k int) {
	x := &s.executors[i]
	g := &x.background
	c := x.keys[k]
	switch {
	case x.phase != idle, c.flushing != 0 && !c.held:
		return
	case c.held && (c.claim == g.keys[k].claim || c.claim == s.keys[k].claim):
		g.keys[k] = c.entry
	default:
		g.keys[k] = s.keys[k]
	}
	g.asking &^= 1 << k
	if g.keys[k].value.at(g.now).Type == Tree {
		g.opened = true
		g.saved = x.pages
	}
	m.emit(&s, step{"executor %d shares key %d", i, k})
}

// savePages is called before a commit changes pages.
func (m *model) savePages(x *executor, p plan) {
	g := &x.background
	for j, change := range p.pages {
		if change.seq == 0 || !g.opened {
			continue
		}
		g.changed = true
		if !g.saved[j].valid && m.Weakness != NoPageSnapshot {
			g.saved[j] = x.pages[j]
		}
	}
}

// seen returns the values that the run has computed with.
func (g *background) seen() (v values) {
	for k := range v {
		v[k] = g.keys[k].value.at(g.now)
	}
	v[0] = resolve(v[0], [numPages]page{g.pages[0].page, g.pages[1].page})
	return v
}

// needsNoValidation reports whether a run that only reads has taken effect already.
func (m *model) needsNoValidation(op Op) bool {
	return op.Writes == 0 && op.Kind == Txn && (op.Wide || bits.OnesCount8(uint8(op.Reads)) == 1 || m.Weakness == TrustBackgroundReads)
}

// conflicts reports whether the cache differs from what the run has read.
func (m *model) conflicts(x *executor, op Op) bool {
	g := &x.background
	if g.frozen {
		return m.lostClaims(x, op)
	}
	for k, read := range g.keys {
		was := read.value.at(g.now)
		is := x.keys[k].value.at(x.batch.now)
		if (op.Reads | op.Writes).has(k) && was != is && m.Weakness != MergeChangedKeys {
			return true
		}
	}
	return g.changed && m.Weakness != MergeChangedTrees
}
