package txn

import (
	"slices"

	"github.com/thunderdb/thunderdb/internal/base/work"
)

// Answer is what a program has returned. A large one has several parts, so that it can refer to values and
// encoded replies instead of copying them. The parts are joined on the wire and in the journal. None may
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

// retained returns how much memory the answer keeps in use.
func (a Answer) retained() int {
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
	for part, rest := a.Head, a.Tail; ; part, rest = rest[0], rest[1:] {
		if from < len(part) {
			dst = append(dst, part[max(from, 0):min(to, len(part))]...)
		}
		from -= len(part)
		to -= len(part)
		if to <= 0 || len(rest) == 0 {
			return dst
		}
	}
}

// Decode returns a Decoder of the answer.
func (a Answer) Decode() *Decoder {
	return &Decoder{rest: a.Head, tail: a.Tail, tailBytes: a.Len() - len(a.Head)}
}

// Return returns what a Program must return to give an answer in parts.
func (tx *Tx) Return(a Answer) []byte {
	tx.reply.tail = a.Tail
	return a.Head
}

// replyState is what a run knows about its answer.
type replyState struct {
	limit   int      // the size that the client's node has memory for
	earlier int      // the bytes of the operations before the current one
	tail    [][]byte // see Return
	// values has the length of each large value that a background run has read, by its first byte.
	values map[*byte]int
	// discards is set if the run may discard values, and discarded once it has.
	discards, discarded bool
}

// minLent is the size from which an answer may refer to a value.
const minLent = 1 << 10

func (r *replyState) noteValue(value []byte) {
	if len(value) < minLent {
		return
	}
	if r.values == nil {
		r.values = map[*byte]int{}
	}
	r.values[&value[0]] = len(value)
}

// Lends reports whether data is a whole value that the run has read. That is already charged as [work.Data],
// so an answer that refers to it needs no [work.Reply] for it.
func (tx *Tx) Lends(data []byte) bool {
	return len(data) > 0 && tx.reply.values[&data[0]] == len(data)
}

// Scanning calls f, which reads pages in order and keeps no reference to them, so that few need to stay cached.
func (tx *Tx) Scanning(f func()) {
	defer func(before bool) { tx.scanning = before }(tx.scanning)
	tx.scanning = true
	f()
}

// value appends a string to an answer, and refers to it if it is large.
func (r *rope) value(b []byte) {
	if len(b) <= work.Free {
		r.Bytes(b)
	} else {
		r.share(slices.Clip(b))
	}
}

// answer returns the contents of a rope.
func (r *rope) answer() Answer {
	if len(r.parts) == 0 {
		return Answer{Head: r.Encoder}
	}
	r.close()
	return Answer{r.parts[0], r.parts[1:]}
}
