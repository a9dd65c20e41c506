package resp

import "slices"

const (
	// chunkBytes is the size up to which the output of Chunks is one slice, and of its further buffers.
	chunkBytes = 32 << 10
	// MinShared is the size from which a string may become a part of its own.
	MinShared = 1 << 10
)

// Lender says which strings Chunks may refer to instead of copying them.
type Lender interface {
	// Lends reports whether a string never changes, and its memory is already accounted for.
	Lends(data []byte) bool
}

// Chunks collects replies in the portable form. Large output consists of several parts, so that it never
// moves as it grows, and can refer to replies that are already encoded and to large strings.
type Chunks struct {
	Lender Lender // may be nil

	parts [][]byte
	last  []byte // follows parts
	size  int
}

// Cost returns how much memory v takes once it is added. That is its size, less the strings that are lent.
func (c *Chunks) Cost(v Value) int { return v.Size() - c.lentBytes(&v) }

func (c *Chunks) lentBytes(v *Value) (bytes int) {
	if c.borrows(v) {
		return len(v.data)
	}
	for i := 0; v.kind == kindArray && i < len(v.items); i++ {
		bytes += c.lentBytes(&v.items[i])
	}
	return bytes
}

func (c *Chunks) borrows(v *Value) bool {
	return v.kind == kindBulk && len(v.data) >= MinShared && c.Lender != nil && c.Lender.Lends(v.data)
}

// Value adds a reply. If that is already encoded, its memory must not change afterwards.
func (c *Chunks) Value(v Value) {
	var space [32]byte
	switch size := v.Size(); {
	case size < MinShared || c.size+size <= chunkBytes:
		c.makeRoom(size)
		c.last = v.appendPortable(c.last)
	case c.borrows(&v):
		c.Raw(AppendHeader(space[:0], '$', int64(len(v.data))))
		c.addPart(slices.Clip(v.data))
		c.Raw([]byte("\r\n"))
	case v.kind == kindArray && c.lentBytes(&v) > 0:
		c.Raw(AppendHeader(space[:0], '*', int64(len(v.items))))
		for i := range v.items {
			c.Value(v.items[i])
		}
	default:
		c.addPart(v.Portable())
	}
}

// Raw adds a copy of data, which stays within one part.
func (c *Chunks) Raw(data []byte) {
	if len(data) >= MinShared && c.size+len(data) > chunkBytes {
		c.addPart(slices.Clone(data))
		return
	}
	c.makeRoom(len(data))
	c.last = append(c.last, data...)
}

// Grow allocates space for the first n bytes.
func (c *Chunks) Grow(n int) { c.last = slices.Grow(c.last, min(n, chunkBytes)) }

// makeRoom prepares for appending n bytes to last.
func (c *Chunks) makeRoom(n int) {
	c.size += n
	if n <= cap(c.last)-len(c.last) {
		return
	}
	if c.size <= chunkBytes {
		c.last = slices.Grow(c.last, n)
		return
	}
	c.closeLast()
	c.last = make([]byte, 0, chunkBytes)
}

func (c *Chunks) addPart(part []byte) {
	c.closeLast()
	c.parts = append(c.parts, part)
	c.size += len(part)
}

// closeLast makes a part of last, and keeps its spare capacity.
func (c *Chunks) closeLast() {
	if len(c.last) > 0 {
		c.parts = append(c.parts, slices.Clip(c.last))
		c.last = c.last[len(c.last):]
	}
}

// Parts returns the output. No part is empty, and tail is nil for small output.
func (c *Chunks) Parts() (head []byte, tail [][]byte) {
	if len(c.parts) == 0 {
		return c.last, nil
	}
	c.closeLast()
	return c.parts[0], c.parts[1:]
}
