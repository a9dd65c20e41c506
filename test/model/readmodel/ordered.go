package readmodel

// This file checks the reads of a pipeline, GET a and then GET b. Both are sent together, and the second round validates
// only b. The reads before the first claimed or changed key are final, and the others are repeated in order. The results
// must be those of a read of a, and of a read of b at the same time or later. In a longer pipeline, the validated reads
// also form a snapshot, which Check shows.

// The flaws of ordered reads.
const (
	NoSecondRound Flaw = "the first round is final"
	KeepLater     Flaw = "a read is final although an earlier one is repeated"
)

// CheckOrdered is Check for the reads of a pipeline.
func CheckOrdered(flaw Flaw) error { return explore(flaw, true) }

// noteOrder pairs the present value of the second key with each value that the first has had.
func (s *state) noteOrder() {
	s.firstKeyHad |= 1 << s.visible(0)
	for value := range uint8(committed + 1) {
		if s.firstKeyHad&(1<<value) != 0 {
			s.existed |= bitOf(value, s.visible(1))
		}
	}
}

// readInOrder emits the reader's next steps on a key. Its count of reads is 2 once its result is final.
func (x expansion) readInOrder(key int, name string) {
	s := x.from
	leads := key == 0
	switch s.reads[key] {
	case 0:
		x.readFirst(key, name)
		return
	case 2:
		return
	}

	inPrefix := x.usable(s.first[key]) && (x.usable(s.first[0]) || x.flaw == KeepLater)
	if inPrefix {
		if leads || x.flaw == NoSecondRound {
			x.step("accept "+name, func(s *state) { s.reads[key]++ })
		} else {
			x.validate(key, name)
		}
	}
	leadsUnusable := leads && !inPrefix
	followsFinal := !leads && s.reads[0] == 2
	if leadsUnusable || followsFinal {
		x.repeat(key, name)
	}
}

// repeat emits a linearizable read that replaces the result of the first round.
func (x expansion) repeat(key int, name string) {
	x.step("repeat "+name, func(s *state) {
		s.first[key].value = s.visible(key)
		s.reads[key]++
	})
}
