package command

import (
	"bytes"
	"math/bits"
	"strings"

	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/kv"
)

func bitmapCommands() []Command {
	return []Command{
		define("setbit", 4, oneKey, Modify, setBit, "Sets a bit and returns its previous value."),
		define("getbit", 3, oneKey, Read, getBit, "Returns a bit of a value."),
		define("bitcount", -2, oneKey, Read, bitCount, "Counts the set bits in a value."),
		define("bitpos", -3, oneKey, Read, bitPos, "Finds the first set or clear bit in a value."),
		define("bitop", -4, Keys{First: 2, Last: -1, Step: 1}, MultiKey, bitOp, "Stores the result of a bitwise operation on several values."),
		define("bitfield", -2, oneKey, Modify, bitField, "Reads and modifies integer fields in a value."),
		define("bitfield_ro", -2, oneKey, Read, bitFieldRO, "Reads integer fields in a value."),
	}
}

// Bit 0 of a bitmap is the most significant bit of its first byte.

const errBitOffset = resp.Error("ERR bit offset is not an integer or out of range")

// maxBit is the highest bit offset that Redis accepts. Reads may use any offset up to it, because they allocate
// nothing. Writes are limited by writableBits.
const maxBit = 1<<32 - 1

// parseBit parses a bit offset. If width is not 0, #2 stands for the third field of that many bits.
func parseBit(text []byte, width int64) (int64, error) {
	times := int64(1)
	if width > 0 && len(text) > 0 && text[0] == '#' {
		times = width
		text = text[1:]
	}
	n, err := ParseInt(text)
	if err != nil || n < 0 || n > maxBit/times {
		return 0, errBitOffset
	}
	return n * times, nil
}

// writableBits reports whether a value may grow to include width bits at an offset.
func writableBits(at, width int64) bool { return at+width <= 8*maxString }

func bitAt(value []byte, at int64) int64 {
	if at/8 >= int64(len(value)) {
		return 0
	}
	return int64(value[at/8] >> (7 - at%8) & 1)
}

// grown returns a copy of value, padded with zeros to a length of at least end bits.
func grown(value []byte, end int64) []byte {
	long := make([]byte, max(int64(len(value)), (end+7)/8))
	copy(long, value)
	return long
}

func setBit(ks Keyspace, args [][]byte) resp.Value {
	old := ks.Get(args[1])
	at, err := parseBit(args[2], 0)
	if err != nil {
		return resp.Fail(err)
	}
	if !writableBits(at, 1) {
		return resp.Fail(errBitOffset)
	}
	to := string(args[3])
	if to != "0" && to != "1" {
		return resp.Fail(resp.Error("ERR bit is not an integer or out of range"))
	}
	if notString(old) {
		return resp.Fail(errWrongType)
	}
	value := grown(valueOf(old), at+1)
	was := bitAt(value, at)
	mask := byte(1) << (7 - at%8)
	value[at/8] &^= mask
	if to == "1" {
		value[at/8] |= mask
	}
	setBits(ks, args[1], old, value)
	return resp.Int(was)
}

func getBit(ks Keyspace, args [][]byte) resp.Value {
	e := ks.Get(args[1])
	at, err := parseBit(args[2], 0)
	if err != nil {
		return resp.Fail(err)
	}
	if notString(e) {
		return resp.Fail(errWrongType)
	}
	return resp.Int(bitAt(valueOf(e), at))
}

// setBits stores value unless it equals the old one, so that WATCH sees no change, as in Redis.
func setBits(ks Keyspace, key []byte, old *kv.Entry, value []byte) {
	if old == nil || !bytes.Equal(old.Value, value) {
		ks.Set(key, withValue(old, value))
	}
}

// bitRange parses the arguments [start [end [BYTE|BIT]]], and returns the range of bits [from, to) that they
// select in value. The function within explains ordered.
func bitRange(value []byte, args [][]byte, ordered bool) (from, to int64, err error) {
	first := int64(0)
	last := int64(-1)
	if len(args) > 0 {
		if first, err = ParseInt(args[0]); err != nil {
			return 0, 0, err
		}
	}
	unit := int64(8)
	if len(args) == 3 {
		switch strings.ToUpper(string(args[2])) {
		case "BIT":
			unit = 1
		case "BYTE":
		default:
			return 0, 0, ErrSyntax
		}
	}
	if len(args) > 1 {
		if last, err = ParseInt(args[1]); err != nil {
			return 0, 0, err
		}
	}
	from, to = within(first, last, int64(len(value))*8/unit, ordered)
	return from * unit, to * unit, nil
}

func bitCount(ks Keyspace, args [][]byte) resp.Value {
	e := ks.Get(args[1])
	if len(args) > 5 {
		return resp.Fail(ErrSyntax)
	}
	value := valueOf(e)
	from, to, err := bitRange(value, args[2:], true)
	if err != nil {
		return resp.Fail(err)
	}
	if notString(e) {
		return resp.Fail(errWrongType)
	}
	count := int64(0)
	for ; from < to && from%8 != 0; from++ {
		count += bitAt(value, from)
	}
	for ; from+8 <= to; from += 8 {
		count += int64(bits.OnesCount8(value[from/8]))
	}
	for ; from < to; from++ {
		count += bitAt(value, from)
	}
	return resp.Int(count)
}

func bitPos(ks Keyspace, args [][]byte) resp.Value {
	e := ks.Get(args[1])
	wanted, err := ParseInt(args[2])
	switch {
	case err != nil:
		return resp.Fail(err)
	case wanted != 0 && wanted != 1:
		return resp.Fail(resp.Error("ERR The bit argument must be 1 or 0."))
	case len(args) > 6:
		return resp.Fail(ErrSyntax)
	}
	value := valueOf(e)
	from, to, err := bitRange(value, args[3:], false)
	if err != nil {
		return resp.Fail(err)
	}
	if notString(e) {
		return resp.Fail(errWrongType)
	}
	if e == nil {
		return resp.Int(-wanted)
	}
	same := byte(0xff) // a byte without the wanted bit
	if wanted == 1 {
		same = 0
	}
	for at := from; at < to; at++ {
		if at%8 == 0 && at+8 <= to && value[at/8] == same {
			at += 7
			continue
		}
		if bitAt(value, at) == wanted {
			return resp.Int(at)
		}
	}
	if wanted == 0 && len(args) < 5 && from < to { // Without an end argument, the value counts as padded with zeros.
		return resp.Int(to)
	}
	return resp.Int(-1)
}

// bitOp handles BITOP operation destination key [key...].
func bitOp(ks Keyspace, args [][]byte) resp.Value {
	op := strings.ToUpper(string(args[1]))
	to := args[2]
	sources := args[3:]
	switch {
	case op != "AND" && op != "OR" && op != "XOR" && op != "NOT":
		return resp.Fail(ErrSyntax)
	case op == "NOT" && len(sources) > 1:
		return resp.Fail(resp.Error("ERR BITOP NOT must be called with a single source key."))
	}
	values := make([][]byte, len(sources))
	for i, key := range sources {
		e := ks.Get(key)
		if notString(e) {
			return resp.Fail(errWrongType)
		}
		values[i] = valueOf(e)
	}
	result := combine(op, values)
	if len(result) == 0 {
		ks.Delete(to)
	} else {
		ks.Set(to, kv.Entry{Value: result})
	}
	return resp.Int(len(result))
}

// combine applies a bitwise AND, OR, XOR or NOT to values. Shorter values are padded with zeros.
func combine(op string, values [][]byte) []byte {
	longest := 0
	for _, value := range values {
		longest = max(longest, len(value))
	}
	result := make([]byte, longest)
	copy(result, values[0])
	if op == "NOT" {
		for i := range result {
			result[i] = ^result[i]
		}
	}
	for _, value := range values[1:] {
		for i := range result {
			b := byte(0)
			if i < len(value) {
				b = value[i]
			}
			switch op {
			case "AND":
				result[i] &= b
			case "OR":
				result[i] |= b
			case "XOR":
				result[i] ^= b
			}
		}
	}
	return result
}
