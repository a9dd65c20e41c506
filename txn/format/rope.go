package format

import (
	"slices"

	"github.com/thunderdb/thunderdb/internal/limits/work"
)

// Rope is an Encoder that refers to long strings instead of copying them. Those must not change while it is in use.
type Rope struct {
	// parts precede the contents of the Encoder, and partBytes is their length.
	parts     [][]byte
	partBytes int
	Encoder
}

// Len returns the total length.
func (r *Rope) Len() int { return r.partBytes + len(r.Encoder) }

// share is like Bytes, but may refer to the string.
func (r *Rope) share(b []byte) {
	r.Int(len(b))
	r.extend(b)
}

// extend is like share, without the length prefix.
func (r *Rope) extend(b []byte) {
	const short = 1 << 10
	if len(b) < short {
		r.Encoder = append(r.Encoder, b...)
		return
	}
	r.endPart()
	r.parts = append(r.parts, b)
	r.partBytes += len(b)
}

// endPart turns the contents of the Encoder into a part.
func (r *Rope) endPart() {
	n := len(r.Encoder)
	if n == 0 {
		return
	}
	r.parts = append(r.parts, r.Encoder[:n:n])
	r.partBytes += n
	r.Encoder = r.Encoder[n:]
}

// Value appends a byte string to an answer, and refers to it if it is large.
func (r *Rope) Value(b []byte) {
	if len(b) <= work.Free {
		r.Bytes(b)
	} else {
		r.share(slices.Clip(b))
	}
}

// Prepend inserts bytes at the front.
func (r *Rope) Prepend(b []byte) {
	r.parts = slices.Insert(r.parts, 0, b)
	r.partBytes += len(b)
}

// Take removes up to n bytes from the front, and returns a copy of them.
func (r *Rope) Take(n int) []byte {
	r.endPart()
	taken := make([]byte, 0, min(n, r.partBytes))
	for len(taken) < cap(taken) {
		part := r.parts[0]
		used := min(len(part), cap(taken)-len(taken))
		taken = append(taken, part[:used]...)
		r.parts[0] = part[used:]
		if used == len(part) {
			r.parts = r.parts[1:]
		}
	}
	r.partBytes -= len(taken)
	return taken
}

// Answer returns the contents without copying them.
func (r *Rope) Answer() Answer {
	if len(r.parts) == 0 {
		return Answer{Head: r.Encoder}
	}
	r.endPart()
	return Answer{Head: r.parts[0], Tail: r.parts[1:]}
}
