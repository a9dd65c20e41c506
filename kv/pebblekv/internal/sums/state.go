package sums

import "github.com/thunderdb/thunderdb/internal/store/derived"

// state is what the records of a journal add up to.
type state struct {
	summaries map[int]*derived.Summary
	// complete says that the partitions that are not in summaries are empty. Otherwise they are not built.
	complete     bool
	position     int
	journalBytes int
	scans        []*Scan // These are in progress.
}

func newState() state { return state{summaries: map[int]*derived.Summary{}} }

func (s *state) summary(partition int) (derived.Summary, bool) {
	if held := s.summaries[partition]; held != nil {
		return *held, true
	}
	return derived.Summary{}, s.complete
}

// replay applies concatenated records, and reports whether they are well-formed.
func (s *state) replay(record []byte) bool {
	d := decoder{rest: record}
	for len(d.rest) > 0 {
		op := operation(d.take(1)[0])
		partition := int(d.varint())
		switch {
		case op&opChange != 0:
			s.change(partition, d.change(op))
		case op == opSet:
			s.summaries[partition] = d.summary()
		case op == opDrop:
			s.drop(partition)
		case op == opComplete:
			s.complete = true
		case op == opPosition:
			s.position = partition
		default:
			return false
		}
	}
	return !d.failed
}

func (s *state) change(partition int, c derived.Change) {
	held := s.summaries[partition]
	if held == nil && s.complete {
		held = new(derived.Summary)
		s.summaries[partition] = held
	}
	if held != nil {
		held.Apply(c)
	}
	for _, scan := range s.scans {
		if p := scan.partition(partition); p != nil {
			p.since.Apply(c)
		}
	}
}

func (s *state) drop(partition int) {
	s.summaries[partition] = new(derived.Summary)
	for _, scan := range s.scans {
		if p := scan.partition(partition); p != nil {
			p.dropped = true
		}
	}
}
