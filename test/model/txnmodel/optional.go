package txnmodel

// stepOptional takes one of the steps that no request needs; see [Scenario.Optional]. The executor
// takes them to clean up after failures, to protect contended keys, and to keep its journal short.
func (m *model) stepOptional(s *state, i int) {
	x := &s.executors[i]
	if x.phase == down || x.phase > executing {
		return
	}
	for k, c := range x.keys {
		n := *s
		stored := s.keys[k]
		abandoned := stored.claim.exists() && stored.claim.epoch < x.epoch && stored.claim.number <= m.Optional
		if abandoned && new(x.replay).takeKey(k, Sound).seq == 0 {
			released := *s
			released.keys[k].writeBack(keyRecord{stored.claim, stored.seq, stored.value}, true, Sound)
			m.emit(&released, step{"executor %d releases an abandoned claim on key %d", i, k})
		}
		if x.phase == recovering {
			continue
		}
		switch {
		case !c.valid:
			m.fetchKey(n, i, k)
		case !c.held:
			if x.claims < m.Optional {
				m.claim(n, i, k)
			}
			fallthrough
		case stored.claim != c.claim, c.seq == 0 && x.claims < m.Optional: // the claim is gone, or its outcome was unknown
			n.executors[i].keys[k].forget()
			m.emit(&n, step{"executor %d forgets key %d", i, k})
		}
	}
	// A commit without changes drops the oldest record, if that has been written back.
	for seq, kept := range m.truncated(s.head.log, x) {
		if kept != s.head.log[seq] && x.phase == idle && x.epoch == s.head.epoch {
			n := *s
			n.head.log[seq] = kept
			m.emit(&n, step{"executor %d truncates seq %d", i, seq + 1})
			return
		}
	}
}
