package collection

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math"
	"math/bits"
)

// Element is one element of a collection.
type Element struct {
	Name  []byte  // a hash's field, a list's item, or a member of a set or sorted set
	Value []byte  // only in a hash or stream
	Score float64 // only in a sorted set; may be infinite, but not NaN
	// Expires is when a hash's field expires, in Unix milliseconds up to MaxExpiry; 0 means never.
	Expires int64
}

// Compare is the order of a sorted set.
func Compare(a, b Element) int {
	if a.Score != b.Score {
		return cmp.Compare(a.Score, b.Score)
	}
	return bytes.Compare(a.Name, b.Name)
}

const scoreBytes = 8

// maxSize returns an upper bound for the encoded size of elements.
func maxSize(elements []Element) (size int) {
	for i := range elements {
		size += len(elements[i].Name) + len(elements[i].Value) + 2*binary.MaxVarintLen32 + scoreBytes
	}
	return size
}

func appendPart(dst, part []byte) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(part))), part...)
}

func (t Type) appendElement(dst []byte, e *Element) []byte {
	dst = appendPart(dst, e.Name)
	switch {
	case t == expiringHash:
		var space [binary.MaxVarintLen64]byte
		expires := binary.AppendUvarint(space[:0], uint64(e.Expires))
		return append(append(binary.AppendUvarint(dst, uint64(len(expires)+len(e.Value))), expires...), e.Value...)
	case t.valued():
		return appendPart(dst, e.Value)
	case t != SortedSet:
		return dst
	case e.Score == 0: // also negative zero
		return appendPart(dst, nil)
	}
	var score [scoreBytes]byte
	n := math.Float64bits(e.Score)
	binary.BigEndian.PutUint64(score[:], n)
	return appendPart(dst, score[:scoreBytes-bits.TrailingZeros64(n)/8])
}

// partAt returns the bounds of the part whose length prefix is at data[at]. Open has checked it.
func partAt(data []byte, at int) (from, to int) {
	size := 0
	for shift := uint(0); ; shift += 7 {
		b := data[at]
		at++
		size |= int(b&0x7f) << (shift & 63)
		if b < 0x80 {
			return at, at + size
		}
	}
}

// read decodes the element at data[at] into e, and returns the offset of the next.
func (t Type) read(data []byte, at int, e *Element) int {
	from, to := partAt(data, at)
	e.Name = data[from:to:to]
	if !t.paired() {
		return to
	}
	from, to = partAt(data, to)
	if t.valued() {
		if t == expiringHash {
			expires, n := binary.Uvarint(data[from:to])
			e.Expires = int64(expires)
			from += n
		}
		e.Value = data[from:to:to]
		return to
	}
	var n uint64
	for _, b := range data[from:to] {
		n = n<<8 | uint64(b)
	}
	e.Score = math.Float64frombits(n << uint(8*(scoreBytes-(to-from))))
	return to
}

// skip returns the offset of the nth element after the one at data[at].
func (t Type) skip(data []byte, at, n int) int {
	if t.paired() {
		n *= 2
	}
	for range n {
		_, at = partAt(data, at)
	}
	return at
}
