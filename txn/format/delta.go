package format

import (
	"bytes"
	"encoding/binary"
	"math/bits"
)

// A delta is a sequence of steps. Each has literal bytes, and then the length and the offset of a run of the old
// value. A length of 0 ends the delta. The journal logs deltas, because most commands change only a few bytes of a
// page or of a small collection.

const (
	// anchorBytes is the length of the shortest run that is looked for.
	anchorBytes = 12
	// maxMisses bounds the searches for one delta, each of which may scan the old value.
	maxMisses = 12
)

func commonPrefix(a, b []byte) int {
	n := 0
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
func (r *Rope) delta(old, next []byte) {
	literal := 0  // where the pending literal starts in next
	expected := 0 // where the last run ended in old
	misses := 0
	for at := 0; at+anchorBytes <= len(next) && misses < maxMisses; {
		from := findAnchor(old, next[at:at+anchorBytes], expected, expected+at-literal)
		if from < 0 {
			at += 4 << misses
			misses++
			continue
		}
		for at > literal && from > 0 && old[from-1] == next[at-1] {
			at--
			from--
		}
		n := commonPrefix(old[from:], next[at:])
		r.share(next[literal:at])
		r.Int(n)
		r.Int(from)
		if n >= 4*anchorBytes {
			misses = 0
		}
		at += n
		literal = at
		expected = from + n
	}
	r.share(next[literal:])
	r.Int(0)
}

// findAnchor returns an offset of anchor in old, or -1. It prefers inPlace, and then the offsets after expected.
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
	for {
		d.Bytes()
		if length := d.Uint(); length == 0 {
			return
		}
		d.Uint()
	}
}

// patch reads a delta and returns its result. ok is false if old is too short for it.
func (d *Decoder) patch(old []byte) (next []byte, ok bool) {
	const largestValue = 64 << 20 // that any configuration allows
	next = []byte{}
	ok = true
	for {
		next = append(next, d.Bytes()...)
		n := d.Uint()
		if n == 0 {
			return next, ok
		}
		from := d.Uint()
		if from > uint64(len(old)) || n > uint64(len(old))-from || len(next) > largestValue {
			ok = false
		} else {
			next = append(next, old[from:from+n]...)
		}
	}
}
