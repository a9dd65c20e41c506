package sums

import (
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/thunderdb/thunderdb/internal/store/derived"
)

// Scan replaces the summaries of consecutive partitions with what a snapshot holds, plus the changes since. Only
// one goroutine may use it, but scans may overlap.
type Scan struct {
	Snapshot *pebble.Snapshot

	book       *Book
	first      int
	partitions []scanned
	differs    bool // Commit has a summary to replace.
}

// scanned is one partition of a scan.
type scanned struct {
	expected *derived.Summary // It is the summary at the time of the snapshot, or nil if that was not built.
	found    *derived.Summary // It is nil unless it differs from expected.

	// Book.mu guards these.
	since   derived.Summary
	dropped bool
}

// NewScan takes a snapshot for the partitions from first up to end. Close must follow.
func (b *Book) NewScan(first, end int) *Scan {
	s := &Scan{book: b, first: first, partitions: make([]scanned, end-first)}
	b.saving.Lock()
	defer b.saving.Unlock()
	b.Paused(func() {
		s.Snapshot = b.db.NewSnapshot()
		b.lockState()
		defer b.mu.Unlock()
		b.state.scans = append(b.state.scans, s)
		for i := range s.partitions {
			if held, built := b.state.summary(first + i); built {
				s.partitions[i].expected = &held
			}
		}
	})
	return s
}

// partition returns nil for a partition that is not part of the scan.
func (s *Scan) partition(partition int) *scanned {
	if i := partition - s.first; i >= 0 && i < len(s.partitions) {
		return &s.partitions[i]
	}
	return nil
}

// Expected returns a partition's summary at the time of the snapshot, or nil if it was not built.
func (s *Scan) Expected(partition int) *derived.Summary { return s.partition(partition).expected }

// Found records the summary of a partition's entries in the snapshot.
func (s *Scan) Found(partition int, found *derived.Summary) {
	if p := s.partition(partition); p.expected == nil || *p.expected != *found {
		p.found = found
		s.differs = true
	}
}

// Commit replaces the summaries that differ from what was found, unless they were dropped or discarded meanwhile. It
// returns the partitions whose summaries were wrong. After an error, they are replaced in memory only.
func (s *Scan) Commit() (wrong []int, err error) {
	if !s.differs {
		return nil, nil
	}
	b := s.book
	b.saving.Lock()
	defer b.saving.Unlock()
	var r Record
	var sequence uint64
	b.Paused(func() {
		r, wrong = s.result()
		b.add(&r)
		sequence = b.reserve(1)
	})
	return wrong, b.save(sequence, &r)
}

func (s *Scan) result() (r Record, wrong []int) {
	s.book.lockState()
	defer s.book.mu.Unlock()
	if discarded := !slices.Contains(s.book.state.scans, s); discarded {
		return r, nil
	}
	for i := range s.partitions {
		p := &s.partitions[i]
		if p.found == nil || p.dropped {
			continue
		}
		if p.expected != nil && !p.expected.Describes(p.found) {
			wrong = append(wrong, s.first+i)
		}
		current := *p.found
		current.Merge(&p.since)
		r.set(s.first+i, &current)
	}
	return r, wrong
}

// Close ends the scan.
func (s *Scan) Close() {
	_ = s.Snapshot.Close() // It never fails.
	s.book.lockState()
	defer s.book.mu.Unlock()
	s.book.state.scans = slices.DeleteFunc(s.book.state.scans, func(other *Scan) bool { return other == s })
}
