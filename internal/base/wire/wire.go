// Package wire decodes binary messages field by field, with one error check at the end.
package wire

import "encoding/binary"

// Reader consumes a buffer. After a failure, Rest is empty and all methods return zero values.
type Reader struct {
	Rest   []byte
	Failed bool
}

// Fail marks the input as malformed.
func (r *Reader) Fail() { *r = Reader{Failed: true} }

// Take reads n bytes, which share memory with the buffer.
func (r *Reader) Take(n uint64) (taken []byte) {
	if n > uint64(len(r.Rest)) {
		r.Fail()
		return nil
	}
	taken = r.Rest[:n]
	r.Rest = r.Rest[n:]
	return taken
}

// Byte reads one byte.
func (r *Reader) Byte() byte {
	if b := r.Take(1); !r.Failed {
		return b[0]
	}
	return 0
}

// Uint64 reads a big-endian integer.
func (r *Reader) Uint64() uint64 {
	if b := r.Take(8); !r.Failed {
		return binary.BigEndian.Uint64(b)
	}
	return 0
}

// Uvarint reads an unsigned varint.
func (r *Reader) Uvarint() uint64 {
	n, size := binary.Uvarint(r.Rest)
	if size <= 0 {
		r.Fail()
		return 0
	}
	r.Rest = r.Rest[size:]
	return n
}

// Varint reads a signed varint, which is zigzag-encoded.
func (r *Reader) Varint() int64 {
	n := r.Uvarint()
	return int64(n>>1) ^ -int64(n&1)
}

// Bytes reads a byte string that is prefixed with its length.
func (r *Reader) Bytes() []byte { return r.Take(r.Uvarint()) }
