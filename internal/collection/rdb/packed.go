package rdb

import (
	"encoding/binary"
	"math"
	"math/bits"
	"strconv"
)

// packed reads a sequence of strings that Redis keeps in one block of memory, and saves as one string.
type packed struct {
	d        *decoder
	name     string // of the encoding
	rest     []byte // the entries
	left     int    // their number, or negative if the header does not say
	nextFunc func() []byte
}

const (
	packedEnd      = 0xff
	unknownCount   = math.MaxUint16
	listpackHeader = 6
	ziplistHeader  = 10
)

// openPacked reads the block. If the value is rejected, the sequence is empty.
func (d *decoder) openPacked(name string) (p *packed, ok bool) {
	p = &packed{d: d, name: name, rest: d.string(), left: -1}
	ok = d.ok() && d.rejected == nil
	if !ok {
		p.rest = nil
		p.nextFunc = func() []byte { return nil }
	}
	return p, ok
}

func (p *packed) check(valid bool) {
	if !valid && p.d.rejected == nil {
		p.d.fail("invalid %s", p.name)
	}
}

// more reports whether there is another entry.
func (p *packed) more() bool {
	p.check(len(p.rest) > 0 || p.left <= 0)
	return p.d.ok() && p.d.rejected == nil && len(p.rest) > 0
}

func (p *packed) next() []byte {
	p.check(p.left != 0)
	p.left--
	return p.nextFunc()
}

func (p *packed) nextInt() int64 {
	n, err := strconv.ParseInt(string(p.next()), 10, 64)
	p.check(err == nil)
	return n
}

func (p *packed) take(n uint64) []byte {
	if n > uint64(len(p.rest)) {
		p.check(false)
		return nil
	}
	taken := p.rest[:n:n]
	p.rest = p.rest[n:]
	return taken
}

// uint reads a little-endian integer.
func (p *packed) uint(size uint64) uint64 {
	var data [8]byte
	copy(data[:], p.take(size))
	return binary.LittleEndian.Uint64(data[:])
}

// decimal reads a signed little-endian integer as text.
func (p *packed) decimal(size uint64) []byte {
	return strconv.AppendInt(nil, signed(p.uint(size), 8*int(size)), 10)
}

func (p *packed) cutEnd() {
	last := len(p.rest) - 1
	p.check(last >= 0 && p.rest[last] == packedEnd)
	p.rest = p.rest[:max(last, 0)]
}

// header reads that of a ziplist or listpack, which starts with the block's size and ends with a count.
func (p *packed) header(size uint64) {
	total := uint64(len(p.rest))
	p.check(p.uint(4) == total)
	p.take(size - listpackHeader)
	if count := p.uint(2); count != unknownCount {
		p.left = int(count)
	}
	p.cutEnd()
}

func (d *decoder) listpack() *packed {
	p, ok := d.openPacked("listpack")
	if ok {
		p.header(listpackHeader)
		p.nextFunc = p.listpackEntry
	}
	return p
}

// listpackEntry reads an encoding, its data, and their size for reading backwards.
func (p *packed) listpackEntry() (s []byte) {
	before := len(p.rest)
	switch first := p.uint(1); {
	case first < 0x80:
		s = strconv.AppendUint(nil, first, 10)
	case first < 0xc0:
		s = p.take(first & 0x3f)
	case first < 0xe0:
		s = strconv.AppendInt(nil, signed(first<<8|p.uint(1), 13), 10)
	case first < 0xf0:
		s = p.take(first&0xf<<8 | p.uint(1))
	case first == 0xf0:
		s = p.take(p.uint(4))
	case first < 0xf4:
		s = p.decimal(first - 0xef)
	case first == 0xf4:
		s = p.decimal(8)
	default:
		p.check(false)
	}
	size := uint64(before - len(p.rest))
	if len(p.rest) > 0 && p.rest[0] == 0 { // see appendBackLength
		p.take(1)
	}
	p.take(uint64(bits.Len64(size)+6) / 7)
	return s
}

// appendBackLength ends a listpack entry with its size in groups of 7 bits. From two groups on, Redis
// gives the greatest size of each width, such as 16,383, a leading zero group. Some later versions omit it.
// No encoding suits both, so this is that of Redis 7.0, whose format version the output declares.
func appendBackLength(dst []byte, size int) []byte {
	groups := 1
	if size >= 0x80 {
		groups = (bits.Len(uint(size+1)) + 6) / 7
	}
	dst = append(dst, byte(size>>(7*(groups-1))))
	for i := groups - 2; i >= 0; i-- {
		dst = append(dst, byte(size>>(7*i))|0x80)
	}
	return dst
}

// listpackWriter collects the entries of a listpack.
type listpackWriter struct {
	entries []byte
	count   int
}

func (w *listpackWriter) string(s []byte) {
	from := len(w.entries)
	switch n := len(s); {
	case n < 1<<6:
		w.entries = append(w.entries, 0x80|byte(n))
	case n < 1<<12:
		w.entries = binary.BigEndian.AppendUint16(w.entries, 0xe000|uint16(n))
	default:
		w.entries = binary.LittleEndian.AppendUint32(append(w.entries, 0xf0), uint32(n))
	}
	w.entries = append(w.entries, s...)
	w.end(from)
}

func (w *listpackWriter) int(n int64) {
	from := len(w.entries)
	switch {
	case n >= 0 && n < 0x80:
		w.entries = append(w.entries, byte(n))
	case n == int64(int16(n)):
		w.entries = binary.LittleEndian.AppendUint16(append(w.entries, 0xf1), uint16(n))
	default:
		w.entries = binary.LittleEndian.AppendUint64(append(w.entries, 0xf4), uint64(n))
	}
	w.end(from)
}

func (w *listpackWriter) end(from int) {
	w.entries = appendBackLength(w.entries, len(w.entries)-from)
	w.count++
}

// appendListpack appends, as a string, the listpack with the entries of both writers.
func appendListpack(dst []byte, first, second *listpackWriter) []byte {
	size := listpackHeader + len(first.entries) + len(second.entries) + 1
	dst = binary.LittleEndian.AppendUint32(appendLength(dst, uint64(size)), uint32(size))
	dst = binary.LittleEndian.AppendUint16(dst, uint16(min(first.count+second.count, unknownCount)))
	return append(append(append(dst, first.entries...), second.entries...), packedEnd)
}

func (d *decoder) ziplist() *packed {
	p, ok := d.openPacked("ziplist")
	if ok {
		p.header(ziplistHeader)
		p.nextFunc = p.ziplistEntry
	}
	return p
}

// shortLength reads a length of one byte, or of four more after 254.
func (p *packed) shortLength() uint64 {
	n := p.uint(1)
	p.check(n != packedEnd)
	if n == 254 {
		n = p.uint(4)
	}
	return n
}

// ziplistEntry reads the size of the previous entry, an encoding, and its data.
func (p *packed) ziplistEntry() []byte {
	p.shortLength()
	switch first := p.uint(1); {
	case first < 0x40:
		return p.take(first)
	case first < 0x80:
		return p.take(first&0x3f<<8 | p.uint(1))
	case first < 0xc0:
		return p.take(uint64(bits.ReverseBytes32(uint32(p.uint(4)))))
	case first == 0xc0, first == 0xd0, first == 0xe0:
		return p.decimal(2 << (first>>4 - 0xc))
	case first == 0xf0:
		return p.decimal(3)
	case first == 0xfe:
		return p.decimal(1)
	case first > 0xf0 && first < 0xfe:
		return strconv.AppendUint(nil, first-0xf1, 10)
	}
	p.check(false)
	return nil
}

func (d *decoder) intSet() *packed {
	p, ok := d.openPacked("intset")
	if ok {
		width := p.uint(4)
		count := p.uint(4)
		p.check((width == 2 || width == 4 || width == 8) && width*count == uint64(len(p.rest)))
		p.nextFunc = func() []byte { return p.decimal(width) }
	}
	return p
}

// zipmap alternates between fields and values. Each value is followed by unused bytes.
func (d *decoder) zipmap() *packed {
	p, ok := d.openPacked("zipmap")
	if ok {
		p.take(1) // a count that may be out of date
		p.cutEnd()
		isValue := true
		p.nextFunc = func() []byte {
			size := p.shortLength()
			unused := uint64(0)
			isValue = !isValue
			if isValue {
				unused = p.uint(1)
			}
			s := p.take(size)
			p.take(unused)
			return s
		}
	}
	return p
}
