package txnmodel

// A request finds the keys of a range by a scan, which reads each key at another moment. It uses the keys that may exist
// like any others, and skips the rest. Validation scans again, and fails unless each skipped key has stayed missing.

// scan is what a batch or a background run knows about the range of its request.
type scan struct {
	scanned, skipped Keys
	// tombstones has the logical version of each skipped key.
	tombstones [numKeys]uint8
	// unconfirmed has the keys that were skipped for a tombstone that only one replica has.
	unconfirmed Keys
	// flushes is the number of flushes before the scan.
	flushes uint8
}

// narrow returns an operation without the keys that it does not use, because the scan has skipped them.
func (sc *scan) narrow(op Op) Op {
	op.Reads &^= sc.skipped
	if op.Kind == Pop {
		op.Writes &^= sc.skipped
	}
	return op
}

// stepScan scans any one more key of a range. It reports whether there was one. of finds the scan in a state.
func (m *model) stepScan(s *state, i int, op Op, of func(*executor) *scan) bool {
	left := op.Range &^ of(&s.executors[i]).scanned
	for k, e := range s.keys {
		if !left.has(k) {
			continue
		}
		n := *s
		sc := of(&n.executors[i])
		if sc.scanned == 0 {
			sc.flushes = s.flushes
		}
		sc.scanned |= 1 << k
		if m.Weakness == TrustOneTombstone {
			m.scanDeletionInFlight(n, i, k, of)
		}
		if m.seemsMissing(e, s.clock) {
			sc.skipped |= 1 << k
			sc.tombstones[k] = e.logical
		}
		m.emit(&n, step{"executor %d scans key %d", i, k})
	}
	return left != 0
}

func (m *model) seemsMissing(e entry, now uint8) bool {
	return e.value.at(now).Type == Absent && (!e.claim.exists() || m.Weakness == SkipClaimedKeys)
}

// scanDeletionInFlight skips a key for a tombstone that has yet to reach a quorum. The sound protocol uses such a key.
func (m *model) scanDeletionInFlight(s state, i, k int, of func(*executor) *scan) {
	for c := range m.Clients {
		op, ok := m.op(&s, c)
		if ok && op.Kind == Set && op.Writes.has(k) && op.Value.Type == Absent {
			n := s
			m.invoke(&n, c, forwarded)
			sc := of(&n.executors[i])
			sc.skipped |= 1 << k
			sc.unconfirmed |= 1 << k
			m.emit(&n, step{"executor %d scans key %d, and finds a tombstone on one replica", i, k})
		}
	}
}

// stayedMissing validates a skipped key that the request has not used.
func (m *model) stayedMissing(s *state, sc *scan, k int) bool {
	e := s.keys[k]
	switch {
	case m.Weakness == NoSecondScan, sc.unconfirmed.has(k):
		return true
	case s.flushes != sc.flushes && m.Weakness != IgnoreFlushesInRange:
		return false
	case !m.seemsMissing(e, s.clock):
		return false
	}
	return e.purged || e.logical == sc.tombstones[k] || m.Weakness == IgnoreTombstonesInRange
}

// contradicts reports whether the request has skipped a key, and has then found it when it wrote it.
func (m *model) contradicts(sc *scan, k int, found Value) bool {
	return sc.skipped.has(k) && found.Type != Absent && m.Weakness != TrustUsedKeysInRange
}

func scanOfBatch(x *executor) *scan      { return &x.batch.scan }
func scanOfBackground(x *executor) *scan { return &x.background.scan }
