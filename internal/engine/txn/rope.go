package txn

import "slices"

// rope is an Encoder that refers to long strings instead of copying them.
type rope struct {
	parts  [][]byte
	closed int // the bytes in parts
	Encoder
}

func (r *rope) len() int { return r.closed + len(r.Encoder) }

// share is Bytes for a string that does not change while the rope is in use.
func (r *rope) share(b []byte) {
	r.Int(len(b))
	r.extend(b)
}

// extend is share without the length prefix.
func (r *rope) extend(b []byte) {
	const short = 1 << 10
	if len(b) < short {
		r.Encoder = append(r.Encoder, b...)
		return
	}
	r.close()
	r.parts, r.closed = append(r.parts, b), r.closed+len(b)
}

func (r *rope) close() {
	if n := len(r.Encoder); n > 0 {
		r.parts, r.closed, r.Encoder = append(r.parts, r.Encoder[:n:n]), r.closed+n, r.Encoder[n:]
	}
}

func (r *rope) prepend(b []byte) { r.parts, r.closed = slices.Insert(r.parts, 0, b), r.closed+len(b) }

// take removes up to n bytes from the front, and returns a copy of them.
func (r *rope) take(n int) []byte {
	r.close()
	taken := make([]byte, 0, min(n, r.closed))
	for len(taken) < cap(taken) {
		part := r.parts[0]
		used := min(len(part), cap(taken)-len(taken))
		if taken, r.parts[0] = append(taken, part[:used]...), part[used:]; used == len(part) {
			r.parts = r.parts[1:]
		}
	}
	r.closed -= len(taken)
	return taken
}
