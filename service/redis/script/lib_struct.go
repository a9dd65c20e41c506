package script

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"iter"
	"math"
	"math/bits"
	"slices"
	"strings"

	lua "github.com/yuin/gopher-lua"
)

func structLibrary() library {
	return library{functions: functions{"pack": structPack, "unpack": structUnpack, "size": structSize}}
}

// structField is an item of a struct format. Sizes and defaults are those of amd64.
type structField struct {
	code      byte
	size      int
	alignment int
	bigEndian bool
}

var structSizes = map[byte]int{'b': 1, 'B': 1, 'h': 2, 'H': 2, 'i': 4, 'I': 4, 'l': 8, 'L': 8, 'T': 8, 'f': 4, 'd': 8, 'x': 1, 'c': 1, 's': 0, '!': 8}

// structFields parses the format in the first argument.
func structFields(c call) iter.Seq[structField] {
	return func(yield func(structField) bool) {
		f := structField{alignment: 1}
		for format := c.text(1); format != ""; c.m.step(1) {
			var known bool
			f.code = format[0]
			format = format[1:]
			f.size, known = structSizes[f.code]
			if strings.IndexByte("iIc!", f.code) >= 0 && format != "" && isDigit(format[0]) {
				f.size, format = cutDigits(format, 11)
				if f.size > math.MaxInt32 {
					c.fail("integral size overflow")
				}
			}
			if f.code == ' ' {
				continue
			}
			switch {
			case f.code == '<', f.code == '>':
				f.bigEndian = f.code == '>'
			case !known:
				c.require(false, 1, fmt.Sprintf("invalid format option '%c'", f.code))
			case f.code == '!':
				f.alignment = f.size
				if bits.OnesCount(uint(f.size)) != 1 {
					c.fail("alignment %d is not a power of 2", f.size)
				}
			case f.code != 'c' && f.size > 32:
				c.fail("integral size %d is larger than limit of 32", f.size)
			case !yield(f):
				return
			}
		}
	}
}

func (f structField) padding(offset int) int {
	if f.size == 0 || f.code == 'c' {
		return 0
	}
	unit := min(f.size, f.alignment)
	return (unit - offset&(unit-1)) & (unit - 1)
}

func (f structField) encode(n float64) []byte {
	word := toUint64(n)
	switch f.code {
	case 'f':
		word = uint64(math.Float32bits(float32(n)))
	case 'd':
		word = math.Float64bits(n)
	}
	data := make([]byte, max(8, f.size))
	binary.LittleEndian.PutUint64(data, word)
	data = data[:f.size]
	if f.bigEndian {
		slices.Reverse(data)
	}
	return data
}

func (f structField) decode(s string) lua.LNumber {
	data := make([]byte, max(8, f.size))
	copy(data, s)
	if f.bigEndian {
		slices.Reverse(data[:f.size])
	}
	word := binary.LittleEndian.Uint64(data)
	switch f.code {
	case 'f':
		return lua.LNumber(math.Float32frombits(uint32(word)))
	case 'd':
		return lua.LNumber(math.Float64frombits(word))
	case 'b', 'h', 'i', 'l':
		return lua.LNumber(signExtend(word, f.size))
	}
	return lua.LNumber(word)
}

func structPack(c call) int {
	out := buffer{m: c.m}
	arg := 2
	for f := range structFields(c) {
		out.addBytes(make([]byte, f.padding(len(out.data)))...)
		switch f.code {
		case 'x':
			out.addBytes(0)
			continue
		case 's':
			out.add(c.text(arg))
			out.addBytes(0)
		case 'c':
			s := c.text(arg)
			c.require(len(s) >= f.size, arg, "string too short")
			out.add(s[:cmp.Or(f.size, len(s))])
		default:
			out.addBytes(f.encode(c.number(arg))...)
		}
		arg++
	}
	return c.result(out.value())
}

func structUnpack(c call) int {
	data := c.text(2)
	offset := c.integerOr(3, 1) - 1
	top := c.GetTop()
	c.require(offset >= 0, 3, "offset must be 1 or greater")
	for f := range structFields(c) {
		if f.code == 'c' && f.size == 0 { // the previous value is the length
			if _, ok := toNumber(c.Get(-1)); !ok || c.GetTop() == top {
				c.fail("format 'c0' needs a previous size")
			}
			f.size = c.integer(c.GetTop())
			c.Pop(1)
		}
		offset += f.padding(offset)
		c.require(f.size >= 0 && offset+f.size <= len(data), 2, "data string too short")
		switch f.code {
		case 'x':
		case 'c':
			c.Push(c.m.copyOf(data[offset : offset+f.size]))
		case 's':
			s, _, terminated := strings.Cut(data[offset:], "\x00")
			if !terminated {
				c.fail("unfinished string in data")
			}
			c.Push(c.m.copyOf(s))
			f.size = len(s) + 1
		default:
			c.Push(f.decode(data[offset : offset+f.size]))
		}
		offset += f.size
	}
	c.Push(lua.LNumber(offset + 1))
	return c.GetTop() - top
}

func structSize(c call) int {
	size := 0
	for f := range structFields(c) {
		c.require(f.code != 's', 1, "option 's' has no fixed size")
		c.require(f.code != 'c' || f.size > 0, 1, "option 'c0' has no fixed size")
		size += f.padding(size) + f.size
	}
	return c.result(lua.LNumber(size))
}
