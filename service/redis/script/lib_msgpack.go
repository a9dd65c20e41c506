package script

import (
	"encoding/binary"
	"math"
	"math/bits"

	lua "github.com/yuin/gopher-lua"
)

// MessagePack's type bytes. Where a type has several widths, each next byte doubles the width.
const (
	packFixMap, packFixArray, packFixString = 0x80, 0x90, 0xa0
	packNil, packFalse, packTrue            = 0xc0, 0xc2, 0xc3
	packFloat32, packFloat64                = 0xca, 0xcb
	packUint8, packInt8, packString8        = 0xcc, 0xd0, 0xd9
	packArray16, packMap16, packNegative    = 0xdc, 0xde, 0xe0
)

// maxPackDepth is the depth at which cmsgpack.pack replaces tables by nil.
const maxPackDepth = 16

func msgpackLibrary() library {
	return library{functions: functions{
		"pack":         msgpackPack,
		"unpack":       func(c call) int { return msgpackUnpack(c, 0, 0) },
		"unpack_one":   func(c call) int { return msgpackUnpack(c, 1, c.integerOr(2, 0)) },
		"unpack_limit": func(c call) int { return msgpackUnpack(c, c.integer(2), c.integerOr(3, 0)) },
	}}
}

type packer struct{ buffer }

func msgpackPack(c call) int {
	c.require(c.GetTop() > 0, 0, "MessagePack pack needs input.")
	p := packer{buffer{m: c.m}}
	for _, v := range c.from(1) {
		p.pack(v, 0)
	}
	return c.result(p.value())
}

// tagged writes a type byte and n, doubling the width until that many significant bits fit.
func (p *packer) tagged(tag byte, width int, n uint64, significant int) {
	for significant > 8*width {
		tag++
		width = 2 * width
	}
	var word [8]byte
	binary.BigEndian.PutUint64(word[:], n)
	p.addBytes(tag)
	p.addBytes(word[8-width:]...)
}

// count writes n inside the type byte short if it is below limit.
func (p *packer) count(n, limit int, short, long byte, width int) {
	if n < limit {
		p.addBytes(short | byte(n))
	} else {
		p.tagged(long, width, uint64(n), bits.Len(uint(n)))
	}
}

func (p *packer) pack(v lua.LValue, depth int) {
	switch v := v.(type) {
	case lua.LBool:
		if v {
			p.addBytes(packTrue)
		} else {
			p.addBytes(packFalse)
		}
	case lua.LNumber:
		p.number(float64(v))
	case lua.LString:
		p.count(len(v), 32, packFixString, packString8, 1)
		p.add(string(v))
	case *lua.LTable:
		p.table(v, depth+1)
	default:
		p.addBytes(packNil)
	}
}

func (p *packer) number(f float64) {
	switch n := toInt64(f); {
	case float64(n) != f && float64(float32(f)) == f:
		p.tagged(packFloat32, 4, uint64(math.Float32bits(float32(f))), 0)
	case float64(n) != f:
		p.tagged(packFloat64, 8, math.Float64bits(f), 0)
	case n >= -32 && n < 128:
		p.addBytes(byte(n))
	case n > 0:
		p.tagged(packUint8, 1, uint64(n), bits.Len64(uint64(n)))
	default:
		p.tagged(packInt8, 1, uint64(n), bits.Len64(uint64(^n))+1)
	}
}

func (p *packer) table(t *lua.LTable, depth int) {
	if depth > maxPackDepth {
		p.addBytes(packNil)
		return
	}
	count, highest := p.m.survey(t)
	if count == highest {
		p.count(count, 16, packFixArray, packArray16, 2)
	} else {
		p.count(count, 16, packFixMap, packMap16, 2)
	}
	for key, v := range p.m.entries(t) {
		if count != highest {
			p.pack(key, depth)
		}
		p.pack(v, depth)
	}
}

type unpacker struct {
	c    call
	rest string
}

// msgpackUnpack returns the next offset and up to limit values; or, if both are 0, just all values.
func msgpackUnpack(c call, limit, offset int) int {
	input := c.text(1)
	all := limit == 0 && offset == 0
	if offset < 0 || limit < 0 {
		c.fail("Invalid request to unpack with offset of %d and limit of %d.", offset, limit)
	} else if offset > len(input) {
		c.fail("Start offset %d greater than input length %d.", offset, len(input))
	}
	u := unpacker{c, input[offset:]}
	var values []lua.LValue
	for u.rest != "" && (all || len(values) < limit) {
		values = append(values, u.value(0))
		if len(values) >= maxResults {
			c.fail("too many results to unpack; use unpack_one or unpack_limit")
		}
	}
	if all {
		return c.results(values...)
	}
	offset = len(input) - len(u.rest)
	if u.rest == "" {
		offset = -1
	}
	return c.result(lua.LNumber(offset)) + c.results(values...)
}

func (u *unpacker) take(n uint64) (s string) {
	if n > uint64(len(u.rest)) {
		u.c.fail("Missing bytes in input.")
	}
	s = u.rest[:n]
	u.rest = u.rest[n:]
	return s
}

func (u *unpacker) unsigned(width uint64) (n uint64) {
	for _, b := range []byte(u.take(width)) {
		n = n<<8 | uint64(b)
	}
	return n
}

func signExtend(n uint64, width int) int64 {
	shift := 64 - 8*min(width, 8)
	return int64(n<<shift) >> shift
}

func (u *unpacker) value(depth int) lua.LValue {
	u.c.m.step(1)
	if depth > maxDataDepth {
		panic(abort{ErrDepth})
	}
	switch tag := u.unsigned(1); {
	case tag < packFixMap, tag >= packNegative:
		return lua.LNumber(int8(tag))
	case tag < packFixArray:
		return u.table(tag-packFixMap, depth)
	case tag < packFixString:
		return u.array(tag-packFixArray, depth)
	case tag < packNil:
		return u.c.m.copyOf(u.take(tag - packFixString))
	case tag == packNil:
		return lua.LNil
	case tag == packFalse, tag == packTrue:
		return lua.LBool(tag == packTrue)
	case tag == packFloat32:
		return lua.LNumber(math.Float32frombits(uint32(u.unsigned(4))))
	case tag == packFloat64:
		return lua.LNumber(math.Float64frombits(u.unsigned(8)))
	case tag >= packMap16:
		return u.table(u.unsigned(2<<(tag-packMap16)), depth)
	case tag >= packArray16:
		return u.array(u.unsigned(2<<(tag-packArray16)), depth)
	case tag >= packString8:
		return u.c.m.copyOf(u.take(u.unsigned(1 << (tag - packString8))))
	case tag&^3 == packUint8:
		return lua.LNumber(u.unsigned(1 << (tag & 3)))
	case tag&^3 == packInt8:
		return lua.LNumber(signExtend(u.unsigned(1<<(tag&3)), 1<<(tag&3)))
	}
	u.c.fail("Bad data format in input.")
	return nil
}

func (u *unpacker) array(count uint64, depth int) lua.LValue {
	t := u.c.m.newTable(0)
	for i := range int(count) {
		u.c.m.alloc(slotBytes)
		if v := u.value(depth + 1); v != lua.LNil {
			t.RawSetInt(i+1, v)
		}
	}
	return t
}

func (u *unpacker) table(count uint64, depth int) lua.LValue {
	t := u.c.m.newTable(0)
	for range count {
		u.c.rawSet(t, u.value(depth+1), u.value(depth+1))
	}
	return t
}
