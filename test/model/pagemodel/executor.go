package pagemodel

type key struct {
	stored    writers
	committed writers // It differs from stored only under a claim.
	isClaimed bool
	holder    int8 // the journal of the claim
	isRecent  bool
	clock     int8 // what a reader of the key observes
}

type journal struct {
	// These are in the head.
	epoch, lastWrite int8
	isRecent         bool

	// These are in the executor's memory.
	clock int8
	// hasApplied says that it has applied a commit since the listing began, or is younger than the listing.
	hasApplied bool
	isSaving   bool
	saved      [txnCount]savedKeys
}

// savedKeys has the keys of a transaction as they were before it.
type savedKeys struct {
	isSaved bool
	stamp   int8
	before  [2]writers
}

type txnPhase uint8

const (
	waiting txnPhase = iota
	claimedOne
	claimedBoth
	validated
	logged
	applied
)

type txn struct {
	phase txnPhase
	stamp int8
}

// inBatch returns the transaction that a journal's executor is running, or -1.
func (sc Scenario) inBatch(s *state, j int) int {
	for t := range s.txns {
		if phase := s.txns[t].phase; sc.Txns[t].Journal == j && phase != waiting && phase != applied {
			return t
		}
	}
	return -1
}

func (sc Scenario) stepExecutors(s *state, step stepper) {
	for t := range s.txns {
		if running := sc.inBatch(s, sc.Txns[t].Journal); running < 0 || running == t {
			sc.stepTxn(s, t, step)
		}
	}
	for k := range s.keys {
		if s.keys[k].isClaimed && !sc.isInUse(s, k) {
			step("release a key", func(s *state) { s.release(k) })
		}
	}
	for j := range s.journals {
		if !s.replaced {
			step("replace an executor", func(s *state) { sc.takeOver(s, j) })
		}
	}
}

func (sc Scenario) isInUse(s *state, k int) bool {
	t := sc.inBatch(s, int(s.keys[k].holder))
	return t >= 0 && (sc.Txns[t].Keys[0] == k || sc.Txns[t].Keys[1] == k)
}

func (sc Scenario) stepTxn(s *state, t int, step stepper) {
	j := sc.Txns[t].Journal
	switch phase := s.txns[t].phase; phase {
	case waiting, claimedOne:
		k := sc.Txns[t].Keys[phase-waiting]
		if s.keys[k].isClaimed && int(s.keys[k].holder) != j {
			return
		}
		step("claim a key", func(s *state) {
			s.claim(k, j)
			s.txns[t].phase++
		})
	case claimedBoth:
		step("validate", func(s *state) { s.txns[t] = txn{phase: validated, stamp: s.journals[j].clock} })
	case validated:
		step("commit", func(s *state) {
			s.txns[t].phase = logged
			s.journals[j].lastWrite++
			s.journals[j].isRecent = s.listing.phase != idle
		})
	case logged:
		step("apply", func(s *state) { sc.apply(s, t) })
	case applied:
	}
}

func (s *state) claim(k, j int) {
	key := &s.keys[k]
	if key.isClaimed {
		return
	}
	key.isClaimed = true
	key.holder = int8(j)
	key.isRecent = s.listing.phase != idle
	s.journals[j].clock = max(s.journals[j].clock, key.clock)
}

func (s *state) release(k int) {
	was := s.keys[k]
	s.keys[k] = key{
		stored:    was.committed,
		committed: was.committed,
		isRecent:  s.listing.phase != idle,
		clock:     max(was.clock, s.journals[was.holder].clock),
	}
}

func (sc Scenario) apply(s *state, t int) {
	journal := &s.journals[sc.Txns[t].Journal]
	saved := savedKeys{isSaved: true, stamp: s.txns[t].stamp}
	for i, k := range sc.Txns[t].Keys {
		saved.before[i] = s.keys[k].committed
		s.keys[k].committed |= 1 << t
	}
	if journal.isSaving {
		journal.saved[t] = saved
	}
	journal.hasApplied = s.listing.phase != idle
	s.txns[t] = txn{phase: applied}
}

// takeOver replaces an executor. The successor replays a logged transaction without saving its keys, and runs any other again.
func (sc Scenario) takeOver(s *state, j int) {
	s.replaced = true
	journal := &s.journals[j]
	journal.epoch++
	journal.isRecent = s.listing.phase != idle
	journal.isSaving = false
	journal.saved = [txnCount]savedKeys{}
	if t := sc.inBatch(s, j); t >= 0 && s.txns[t].phase == logged {
		sc.apply(s, t)
	} else if t >= 0 {
		s.txns[t] = txn{}
	}
	journal.hasApplied = s.listing.phase != idle
}
