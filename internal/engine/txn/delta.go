package txn

import (
	"bytes"
	"encoding/binary"
	"math/bits"
)

// A delta is a sequence of steps: literal bytes, then the offset and length of a run of the old value.
// The journal logs deltas, because most commands change a few bytes of a page or a small collection.

const (
	anchorBytes = 12 // the shortest run that is looked for
	// maxMisses bounds the searches for one delta, each of which may scan the old value.
	maxMisses = 12
)

func commonPrefix(a, b []byte) (n int) {
	for limit := min(len(a), len(b)); n+8 <= limit; n += 8 {
		if x := binary.LittleEndian.Uint64(a[n:]) ^ binary.LittleEndian.Uint64(b[n:]); x != 0 {
			return n + bits.TrailingZeros64(x)/8
		}
	}
	for n < len(a) && n < len(b) && a[n] == b[n] {
		n++
	}
	return n
}

// delta appends the steps that turn old into next.
func (e *rope) delta(old, next []byte) {
	literal, expected := 0, 0 // where the pending literal starts in next, and the last run ended in old
	for at, misses := 0, 0; at+anchorBytes <= len(next) && misses < maxMisses; {
		from := findAnchor(old, next[at:at+anchorBytes], expected, expected+at-literal)
		if from < 0 {
			at += 4 << misses
			misses++
			continue
		}
		for at > literal && from > 0 && old[from-1] == next[at-1] {
			at, from = at-1, from-1
		}
		n := commonPrefix(old[from:], next[at:])
		e.share(next[literal:at])
		e.Int(n)
		e.Int(from)
		if at += n; n >= 4*anchorBytes {
			misses = 0
		}
		literal, expected = at, from+n
	}
	e.share(next[literal:])
	e.Int(0)
}

// findAnchor returns an offset of anchor in old, or -1. It prefers inPlace, and then those after expected.
func findAnchor(old, anchor []byte, expected, inPlace int) int {
	const window = 16 << 10 // keeps the cost linear in the size of the values
	if inPlace <= len(old) && bytes.HasPrefix(old[inPlace:], anchor) {
		return inPlace
	}
	if i := bytes.Index(old[expected:min(len(old), expected+window)], anchor); i >= 0 {
		return expected + i
	}
	return -1
}

func (d *Decoder) skipDelta() {
	for d.Bytes(); d.Uint() != 0; d.Bytes() {
		d.Uint()
	}
}

// patch reads a delta and returns its result. ok is false if old is too short for it.
func (d *Decoder) patch(old []byte) (next []byte, ok bool) {
	const largestValue = 64 << 20 // that any configuration allows
	next, ok = []byte{}, true
	for {
		next = append(next, d.Bytes()...)
		n := d.Uint()
		if n == 0 {
			return next, ok
		}
		if from := d.Uint(); from > uint64(len(old)) || n > uint64(len(old))-from || len(next) > largestValue {
			ok = false
		} else {
			next = append(next, old[from:from+n]...)
		}
	}
}
