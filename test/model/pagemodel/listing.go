package pagemodel

type listingPhase uint8

// Each phase between idle and answered visits the keys or the journals in turn.
const (
	idle listingPhase = iota
	scanning
	readingHeads
	probing
	opening
	cutting
	rescanning
	collecting
	checkingHeads
	answered
)

type listing struct {
	phase listingPhase
	at    int8 // the key or the journal of the next step
	// required has the transactions that had committed when the listing began.
	required writers

	page [keyCount]writers
	// hasMetClaim says that the key of the next step must be read at its executor.
	hasMetClaim bool
	// isDoubtful says that the page may show a part of a transaction.
	isDoubtful bool

	heads [journalCount]head
	// cuts has the stamp after which each journal's transactions are undone, and cut the highest.
	cuts [journalCount]int8
	cut  int8
	// clock is the highest that the listing has observed in its second scan, and at least cut.
	clock int8
	// undoneAt has, for each key that was replaced with a saved one, the stamp of that plus one.
	undoneAt [keyCount]int8
}

// head is what the listing knows of a journal.
type head struct {
	epoch, lastWrite int8
	isRecent         bool
	isOpen           bool
}

// advance moves on to the next of count steps. It reports whether the phase is over.
func (l *listing) advance(count int8) (isOver bool) {
	l.at = (l.at + 1) % count
	if l.at == 0 {
		l.phase++
	}
	return l.at == 0
}

// answerUnlessDoubtful ends a phase that could raise a doubt.
func (l *listing) answerUnlessDoubtful() {
	if !l.isDoubtful {
		l.phase = answered
	}
	l.isDoubtful = false
}

func (sc Scenario) stepListing(s *state, step stepper) {
	switch s.listing.phase {
	case idle:
		step("begin to list", begin)
	case scanning, rescanning:
		sc.stepScan(s, step)
	case readingHeads:
		step("read a head", readHead)
	case probing:
		step("ask whether an executor was quiet", sc.probe)
	case opening:
		step("open the snapshot", sc.open)
		step("leave a journal out", func(s *state) { s.listing.advance(journalCount) })
	case cutting:
		step("send the cut", sc.sendCut)
	case collecting:
		step("fetch the saved keys", sc.collect)
	case checkingHeads:
		if sc.isCovered(s) { // Otherwise the listing opens another snapshot, which is like a listing that begins later.
			step("check a head", func(s *state) { s.listing.advance(journalCount) })
		}
	case answered:
	}
}

func begin(s *state) {
	s.listing.phase = scanning
	for t := range s.txns {
		if s.txns[t].phase == applied {
			s.listing.required |= 1 << t
		}
	}
}

func (sc Scenario) stepScan(s *state, step stepper) {
	k := s.listing.at
	found := s.keys[k]
	clock := found.clock
	if found.isClaimed {
		clock = s.journals[found.holder].clock
	}
	take := func(l *listing, value writers) {
		l.page[k] = value
		l.hasMetClaim = false
		isFirstScan := l.phase == scanning
		if !isFirstScan {
			l.clock = max(l.clock, l.cut, clock)
		}
		if l.advance(keyCount) && isFirstScan {
			l.answerUnlessDoubtful()
		}
	}
	if s.listing.hasMetClaim && found.isClaimed && sc.inBatch(s, int(found.holder)) >= 0 {
		return // The read waits for the batch.
	}
	switch {
	case s.listing.hasMetClaim:
		step("read a key at its executor", func(s *state) { take(&s.listing, found.committed) })
	case found.isClaimed:
		step("meet a claim", func(s *state) {
			s.listing.hasMetClaim = true
			s.listing.isDoubtful = true
		})
	default:
		step("scan a key", func(s *state) {
			if found.isRecent && sc.Flaw != IgnoreRecentEntries {
				s.listing.isDoubtful = true
			}
			take(&s.listing, found.stored)
		})
	}
}

func readHead(s *state) {
	l := &s.listing
	journal := &s.journals[l.at]
	l.heads[l.at] = head{epoch: journal.epoch, lastWrite: journal.lastWrite, isRecent: journal.isRecent}
	l.advance(journalCount)
}

// hasSameExecutor reports whether the journal of the next step has the epoch that the listing has read.
func (sc Scenario) hasSameExecutor(s *state) bool {
	j := s.listing.at
	return s.journals[j].epoch == s.listing.heads[j].epoch || sc.Flaw == IgnoreNewEpoch
}

func (sc Scenario) probe(s *state) {
	l := &s.listing
	isQuiet := sc.hasSameExecutor(s) && !s.journals[l.at].hasApplied
	if l.heads[l.at].isRecent && !isQuiet {
		l.isDoubtful = true
	}
	if l.advance(journalCount) {
		l.answerUnlessDoubtful()
	}
	if l.phase == opening {
		l.page = [keyCount]writers{}
	}
}

func (sc Scenario) open(s *state) {
	l := &s.listing
	if journal := &s.journals[l.at]; sc.hasSameExecutor(s) {
		l.heads[l.at].isOpen = true
		l.cuts[l.at] = journal.clock
		l.cut = max(l.cut, journal.clock)
		journal.isSaving = true
		journal.clock++
	}
	l.advance(journalCount)
}

func (sc Scenario) sendCut(s *state) {
	l := &s.listing
	if l.heads[l.at].isOpen && sc.Flaw != SkipCommonCut {
		l.cuts[l.at] = l.cut
		s.journals[l.at].clock = max(s.journals[l.at].clock, l.cut+1)
	}
	l.advance(journalCount)
}

// collect undoes a journal's transactions between the cut and the end of the scan. Of several saved states of a key, the
// earliest counts.
func (sc Scenario) collect(s *state) {
	l := &s.listing
	journal := &s.journals[l.at]
	if l.heads[l.at].isOpen {
		journal.clock = max(journal.clock, l.clock+1)
	}
	for t, saved := range journal.saved {
		isUnseen := saved.stamp > l.clock && sc.Flaw != UndoUnseen
		if !saved.isSaved || saved.stamp <= l.cuts[l.at] || isUnseen {
			continue
		}
		for i, k := range sc.Txns[t].Keys {
			winsTie := saved.stamp+1 == l.undoneAt[k] && saved.before[i] < l.page[k]
			isEarlier := saved.stamp+1 < l.undoneAt[k] || winsTie
			if l.undoneAt[k] == 0 || isEarlier {
				l.page[k] = saved.before[i]
				l.undoneAt[k] = saved.stamp + 1
			}
		}
	}
	l.advance(journalCount)
}

// isCovered reports whether the journal of the next step has saved all keys that it has written, or has written none.
func (sc Scenario) isCovered(s *state) bool {
	l := &s.listing
	if l.heads[l.at].isOpen && sc.hasSameExecutor(s) {
		return true
	}
	return s.journals[l.at].lastWrite == l.heads[l.at].lastWrite || sc.Flaw == SkipHeadCheck
}
