package format

import (
	"slices"

	"github.com/thunderdb/thunderdb/internal/base/wire"
)

// Answer is what a program has returned. A large one has several parts, so that it can refer to values and
// encoded replies instead of copying them. The parts are joined on the wire and in the journal. No part may
// change or be empty, and no integer may span two of them.
type Answer struct {
	Head []byte
	Tail [][]byte
}

// Len returns the total length.
func (a Answer) Len() int {
	size := len(a.Head)
	for _, part := range a.Tail {
		size += len(part)
	}
	return size
}

// Retained returns how much memory the answer keeps in use.
func (a Answer) Retained() int {
	size := cap(a.Head)
	for _, part := range a.Tail {
		size += cap(part)
	}
	return size
}

// Join returns the answer as one slice, which is a copy if it has several parts.
func (a Answer) Join() []byte {
	if len(a.Tail) == 0 {
		return a.Head
	}
	return a.appendRange(make([]byte, 0, a.Len()), 0, a.Len())
}

// appendRange appends the bytes [from, to).
func (a Answer) appendRange(dst []byte, from, to int) []byte {
	dst = slices.Grow(dst, to-from)
	part := a.Head
	for next := 0; ; next++ {
		if from < len(part) {
			dst = append(dst, part[max(from, 0):min(to, len(part))]...)
		}
		from -= len(part)
		to -= len(part)
		if to <= 0 || next == len(a.Tail) {
			return dst
		}
		part = a.Tail[next]
	}
}

// Decode returns a Decoder of the answer.
func (a Answer) Decode() *Decoder {
	return &Decoder{part: wire.Reader{Rest: a.Head}, tail: a.Tail, tailBytes: a.Len() - len(a.Head)}
}
