package txnmodel

// write is a write-back in flight.
type write struct {
	epoch   uint8 // of the sender; 0 if the slot is free
	index   uint8
	isPage  bool
	page    page
	key     keyRecord
	release bool
}

// startWriteBacks begins any one write-back or release.
func (m *model) startWriteBacks(s *state, i int) {
	x := &s.executors[i]
	start := func(n state, w write, text string) {
		w.epoch = x.epoch
		n.writes[n.writeBacks] = w
		n.writeBacks++
		m.emit(&n, step{text, i, int(w.index)})
	}
	for k, c := range x.keys {
		if !c.held {
			continue
		}
		w := write{index: uint8(k), key: keyRecord{c.claim, c.seq, c.value}}
		dirty := c.seq > c.stored
		if dirty {
			start(*s, w, "executor %d begins to write back key %d")
		}
		n := *s
		if released := &n.executors[i].keys[k]; m.Weakness != ReuseReleasedClaim {
			released.held = false
			if dirty {
				released.flushing = c.seq
				released.drop()
			}
		}
		w.release = true
		start(n, w, "executor %d begins to release key %d")
	}
	for j, c := range x.pages {
		if c.seq > c.stored {
			start(*s, write{index: uint8(j), isPage: true, page: c.page}, "executor %d begins to write back page %d")
		}
	}
}

// land applies a write-back and acknowledges it to its sender, if that incarnation still runs.
func (m *model) land(s state, slot int) {
	w := s.writes[slot]
	s.writes[slot] = write{}
	sender := &executor{}
	for i := range s.executors {
		if s.executors[i].epoch == w.epoch {
			sender = &s.executors[i]
		}
	}
	if w.isPage {
		if p := &s.pages[w.index]; p.seq < w.page.seq || m.Weakness == BlindPageWriteBack {
			*p = w.page
			if p.deleted && m.Weakness == DeleteWithoutSeq {
				p.seq = 0
			}
		}
		c := &sender.pages[w.index]
		c.stored = max(c.stored, w.page.seq)
		m.emit(&s, step{"the write of page %d at seq %d arrives", int(w.index), int(w.page.seq)})
		return
	}
	s.keys[w.index].writeBack(w.key, w.release, m.Weakness)
	c := &sender.keys[w.index]
	c.stored = max(c.stored, w.key.seq)
	if w.release && w.key.seq == c.flushing {
		c.flushing = 0
	}
	m.emit(&s, step{"the write of key %d at seq %d arrives", int(w.index), int(w.key.seq)})
}

func (e *entry) writeBack(r keyRecord, release bool, w Weakness) {
	if (e.claim != r.claim || e.seq > r.seq) && w != BlindKeyWriteBack {
		return
	}
	e.version++
	e.value = r.value
	e.claim = r.claim
	e.seq = r.seq
	if r.seq != 0 {
		e.logical = logicalVersion(r.seq)
	}
	if release {
		e.claim = claimID{}
		e.seq = 0
	}
}

// truncated returns l without the longest prefix whose write-back has been acknowledged to x.
func (m *model) truncated(l log, x *executor) log {
	for i, r := range l {
		pending := false
		for k, c := range x.keys {
			pending = pending || r.keys[k].seq > c.stored
		}
		for j, c := range x.pages {
			pending = pending || r.pages[j].seq > c.stored
		}
		if pending && m.Weakness != TruncateEarly {
			break
		}
		l[i] = record{}
	}
	return l
}
