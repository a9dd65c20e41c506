package listing

import (
	"encoding/binary"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
)

// partitionBytes is the length of the partition in a rank.
const partitionBytes = 4

// Span is a contiguous part of a listing in any order but ByHash. It does not depend on which keys exist.
type Span struct {
	Order      peer.ScanOrder
	Partitions int
	// It has the stored keys that are in Ranges, and whose [Span.Rank] is in Ranks.
	Ranges kv.Ranges
	Ranks  kv.Range
}

// Rank returns the bytes by which a stored key is sorted in Order's direction. That may be key itself.
func (s *Span) Rank(key []byte) []byte {
	if s.Order.Sorted() {
		return key
	}
	return place{kv.Partition(key, s.Partitions), key}.rank()
}

// Contains reports whether a stored key is in the span.
func (s *Span) Contains(key []byte) bool {
	return s.Ranges.Contains(key) && kv.Ranges{s.Ranks}.Contains(s.Rank(key))
}

// End returns the bound after the span's ranks, which is empty if there is none.
func (s *Span) End() []byte {
	_, end := s.Order.Direction().Bounds(s.Ranks)
	return end
}

// EndAt removes the ranks after a bound. An empty bound removes none.
func (s *Span) EndAt(bound []byte) { s.Ranks = s.Ranks.Intersect(s.Order.Direction().Until(bound)) }

func (a place) rank() []byte {
	rank := make([]byte, 0, partitionBytes+len(a.key))
	rank = binary.BigEndian.AppendUint32(rank, uint32(a.partition))
	return append(rank, a.key...)
}

// Span returns all that a request and its following pages would list. The request must not set From or Position.
func (ls *Lister) Span(req *ListRequest) (Span, error) {
	s, err := ls.Self.ClientState()
	if err != nil {
		return Span{}, err
	}
	span := Span{Order: req.Order, Partitions: s.Ring.Partitions()}
	if span.Ranges, err = storedRanges(req, false); err != nil {
		return Span{}, err
	}
	start, err := span.boundOf(req.Cursor)
	span.Ranks = span.Order.Direction().From(start)
	return span, err
}

// boundOf returns the bound between the ranks before and after a cursor. It is empty for an empty cursor.
func (s *Span) boundOf(cursor string) ([]byte, error) {
	switch {
	case cursor == "":
		return nil, nil
	case s.Order.Sorted():
		return parseSortedCursor(s.Order.Direction(), cursor)
	}
	at, err := parseCursor(cursor, s.Partitions)
	return at.rank(), err
}

// pageBefore returns an empty page after which a listing continues at a bound.
func (s *Span) pageBefore(bound []byte) Page {
	if s.Order.Sorted() {
		return Page{Cursor: sortedCursor(s.Order.Direction(), bound)}
	}
	at := place{int(binary.BigEndian.Uint32(bound)), bound[partitionBytes:]}
	return Page{Cursor: at.cursor(), Next: at.partition, Position: at.position(s.Order)}
}
