package stream

import (
	"cmp"
	"math"
	"strconv"
	"strings"
)

// ID identifies an entry. No entry has the zero ID.
type ID struct{ Millis, Seq uint64 }

// MaxID is the greatest ID.
var MaxID = ID{math.MaxUint64, math.MaxUint64}

// ParseID parses MILLIS-SEQ, or MILLIS alone, which gets defaultSeq.
func ParseID(text []byte, defaultSeq uint64) (id ID, ok bool) {
	const maxLength = 127 // as in Redis
	if len(text) > maxLength {
		return ID{}, false
	}
	millis, seq, hasSeq := strings.Cut(string(text), "-")
	id.Seq = defaultSeq
	if id.Millis, ok = parseUint(millis); ok && hasSeq {
		id.Seq, ok = parseUint(seq)
	}
	return id, ok
}

func parseUint(text string) (uint64, bool) {
	n, err := strconv.ParseUint(strings.TrimPrefix(text, "+"), 10, 64)
	return n, err == nil
}

// Append appends the ID as MILLIS-SEQ.
func (id ID) Append(dst []byte) []byte {
	return strconv.AppendUint(append(strconv.AppendUint(dst, id.Millis, 10), '-'), id.Seq, 10)
}

func (id ID) String() string { return string(id.Append(nil)) }

// Less reports whether id comes before other.
func (id ID) Less(other ID) bool {
	return cmp.Or(cmp.Compare(id.Millis, other.Millis), cmp.Compare(id.Seq, other.Seq)) < 0
}

// Next returns the following ID, or false for MaxID.
func (id ID) Next() (ID, bool) {
	if id.Seq == math.MaxUint64 {
		return ID{id.Millis + 1, 0}, id != MaxID
	}
	return ID{id.Millis, id.Seq + 1}, true
}

// Previous returns the preceding ID, or false for the zero ID.
func (id ID) Previous() (ID, bool) {
	if id.Seq == 0 {
		return ID{id.Millis - 1, math.MaxUint64}, id != ID{}
	}
	return ID{id.Millis, id.Seq - 1}, true
}
