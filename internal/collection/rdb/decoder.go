package rdb

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"

	"github.com/thunderdb/thunderdb/internal/collection"
)

const bufferSize = 64 << 10

// decoder reads the format's primitives. After the first error they return zero values, so every loop
// must check ok.
type decoder struct {
	in     io.Reader
	buf    []byte
	pos    int    // of the next byte in buf
	offset int64  // of buf in the input
	sum    uint64 // of the input before buf
	err    error
	valkey bool // the input has Valkey's numbers for types and opcodes

	reserve  func(bytes int) // is told of decompressed data before it is allocated; may be nil
	add      func(collection.Element) error
	rejected error // of the current value, whose remaining elements are dropped

	templates map[uint64]template // of a file
}

func (d *decoder) ok() bool { return d.err == nil }

func (d *decoder) position() int64 { return d.offset + int64(d.pos) }

func (d *decoder) fail(format string, args ...any) {
	if d.ok() {
		d.err = &FormatError{d.position(), fmt.Sprintf(format, args...)}
	}
}

func (d *decoder) reject(format string, args ...any) {
	if d.rejected == nil {
		d.rejected = Rejection(fmt.Sprintf(format, args...))
	}
}

func (d *decoder) emit(e collection.Element) {
	if d.ok() && d.rejected == nil {
		d.err = d.add(e)
	}
}

// more reports whether the input has another byte, and buffers it.
func (d *decoder) more() bool {
	if d.ok() && d.pos == len(d.buf) {
		d.sum = d.checksum()
		d.offset = d.position()
		n, err := io.ReadAtLeast(d.in, d.buf[:cap(d.buf)], 1)
		d.buf = d.buf[:n]
		d.pos = 0
		if !errors.Is(err, io.EOF) {
			d.err = err
		}
	}
	return d.ok() && d.pos < len(d.buf)
}

// checksum returns that of all bytes consumed.
func (d *decoder) checksum() uint64 { return checksum(d.sum, d.buf[:d.pos]) }

// chunk consumes from 1 to n bytes, which are valid until the next read.
func (d *decoder) chunk(n uint64) []byte {
	if !d.more() {
		d.fail("the data is truncated")
		return nil
	}
	from := d.pos
	d.pos += int(min(n, uint64(len(d.buf)-from)))
	return d.buf[from:d.pos]
}

func (d *decoder) skip(n uint64) {
	for n > 0 && d.ok() {
		n -= uint64(len(d.chunk(n)))
	}
}

// bytes returns a copy of n bytes. It allocates only as they arrive.
func (d *decoder) bytes(n uint64) []byte {
	data := make([]byte, 0, min(n, bufferSize))
	for left := n; left > 0 && d.ok(); left = n - uint64(len(data)) {
		if len(data) == cap(data) {
			data = slices.Grow(data, int(min(left, uint64(len(data)))))
		}
		data = append(data, d.chunk(min(left, uint64(cap(data)-len(data))))...)
	}
	return data
}

func (d *decoder) byte() byte {
	if b := d.chunk(1); b != nil {
		return b[0]
	}
	return 0
}

func (d *decoder) bigEndian(size int) (n uint64) {
	for range size {
		n = n<<8 | uint64(d.byte())
	}
	return n
}

func (d *decoder) littleEndian(size int) (n uint64) {
	for i := range size {
		n |= uint64(d.byte()) << (8 * i)
	}
	return n
}

// signed extends the sign of an integer of that many bits.
func signed(n uint64, bits int) int64 { return int64(n) << (64 - bits) >> (64 - bits) }

// The first byte of a length, or its top two bits.
const (
	length14      = 0x40
	length32      = 0x80
	length64      = 0x81
	lengthSpecial = 0xc0 // of a string: 0 to 2 for an integer of 1, 2 or 4 bytes, or specialLZF

	specialLZF = 3
)

// length reads an unsigned integer of variable size.
func (d *decoder) length() uint64 { return d.lengthFrom(d.byte()) }

func (d *decoder) lengthFrom(first byte) uint64 {
	switch {
	case first < length14:
		return uint64(first)
	case first < length32:
		return uint64(first-length14)<<8 | d.bigEndian(1)
	case first == length32:
		return d.bigEndian(4)
	case first == length64:
		return d.bigEndian(8)
	}
	d.fail("invalid length prefix %#x", first)
	return 0
}

func appendLength(dst []byte, n uint64) []byte {
	switch {
	case n < 1<<6:
		return append(dst, byte(n))
	case n < 1<<14:
		return binary.BigEndian.AppendUint16(dst, length14<<8|uint16(n))
	case n < 1<<32:
		return binary.BigEndian.AppendUint32(append(dst, length32), uint32(n))
	}
	return binary.BigEndian.AppendUint64(append(dst, length64), n)
}

func appendString(dst, s []byte) []byte { return append(appendLength(dst, uint64(len(s))), s...) }

// repeat reads a count, and calls read that often.
func (d *decoder) repeat(read func()) {
	for n := d.length(); n > 0 && d.ok(); n-- {
		read()
	}
}

func (d *decoder) skipLengths(n int) {
	for range n {
		d.length()
	}
}

// string reads a string in any encoding. It skips one above MaxString, and rejects the value.
func (d *decoder) string() []byte {
	first := d.byte()
	if first >= lengthSpecial && first < lengthSpecial+specialLZF {
		size := 1 << (first - lengthSpecial)
		return strconv.AppendInt(nil, signed(d.littleEndian(size), 8*size), 10)
	}
	var stored, size uint64
	compressed := first == lengthSpecial+specialLZF
	if compressed {
		stored = d.length()
		size = d.length()
	} else {
		stored = d.lengthFrom(first)
		size = stored
	}
	if max(stored, size) > MaxString {
		d.skip(stored)
		d.reject("it has a string of %d bytes, and at most %d can be read", size, MaxString)
		return nil
	}
	data := d.bytes(stored)
	if !compressed || !d.ok() {
		return data
	}
	if size <= maxLZFRatio*stored {
		if d.reserve != nil {
			d.reserve(int(size))
		}
		if data, ok := decompress(data, int(size)); ok {
			return data
		}
	}
	d.fail("invalid LZF data")
	return nil
}

// maxLZFRatio is the ratio of the longest back reference, in which 3 bytes stand for 264.
const maxLZFRatio = 88

// decompress decodes LZF, and reports whether that gave exactly size bytes.
func decompress(in []byte, size int) (out []byte, ok bool) {
	const literals, longMatch = 1 << 5, 7
	out = make([]byte, 0, size)
	for len(in) > 0 {
		control := int(in[0])
		in = in[1:]
		if control < literals {
			n := control + 1
			if n > len(in) || n > size-len(out) {
				return nil, false
			}
			out = append(out, in[:n]...)
			in = in[n:]
			continue
		}
		n := control >> 5
		if n == longMatch && len(in) > 0 {
			n += int(in[0])
			in = in[1:]
		}
		n += 2
		if len(in) == 0 || n > size-len(out) {
			return nil, false
		}
		from := len(out) - 1 - (control%literals<<8 | int(in[0]))
		in = in[1:]
		if from < 0 {
			return nil, false
		}
		for n > 0 { // the match may overlap what it appends
			match := out[from:min(from+n, len(out))]
			out = append(out, match...)
			n -= len(match)
		}
	}
	return out, len(out) == size
}
