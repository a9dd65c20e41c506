package command

import (
	"strings"

	"github.com/thunderdb/thunderdb/internal/network/resp"
)

// field is one operation of a BITFIELD command.
type field struct {
	verb     string // GET, SET or INCRBY
	signed   bool
	width    int64  // size in bits
	at       int64  // offset of the first bit
	n        int64  // value for SET, or increment for INCRBY
	overflow string // WRAP, SAT or FAIL
}

const errFieldType = resp.Error("ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but i64 is.")

// parseFields parses the arguments of BITFIELD that follow the key.
func parseFields(args [][]byte) (fields []field, err error) {
	overflow := "WRAP"
	for len(args) > 0 {
		f := field{verb: strings.ToUpper(string(args[0])), overflow: overflow}
		if f.verb == "OVERFLOW" && len(args) >= 2 {
			overflow = strings.ToUpper(string(args[1]))
			if overflow != "WRAP" && overflow != "SAT" && overflow != "FAIL" {
				return nil, resp.Error("ERR Invalid OVERFLOW type specified")
			}
			args = args[2:]
			continue
		}
		isRead := f.verb == "GET" && len(args) >= 3
		isWrite := (f.verb == "SET" || f.verb == "INCRBY") && len(args) >= 4
		if !isRead && !isWrite {
			return nil, ErrSyntax
		}
		kind := args[1]
		if len(kind) < 2 || (kind[0] != 'i' && kind[0] != 'u') {
			return nil, errFieldType
		}
		f.signed = kind[0] == 'i'
		f.width, err = ParseInt(kind[1:])
		tooWide := f.width > 64 || (f.width == 64 && !f.signed)
		if err != nil || f.width < 1 || tooWide {
			return nil, errFieldType
		}
		if f.at, err = parseBit(args[2], f.width); err != nil {
			return nil, err
		}
		args = args[3:]
		if f.verb != "GET" {
			if !writableBits(f.at, f.width) {
				return nil, errBitOffset
			}
			if f.n, err = ParseInt(args[0]); err != nil {
				return nil, err
			}
			args = args[1:]
		}
		fields = append(fields, f)
	}
	return fields, nil
}

// get reads the field from value as an integer.
func (f *field) get(value []byte) int64 {
	n := uint64(0)
	for i := range f.width {
		n = n<<1 | uint64(bitAt(value, f.at+i))
	}
	return f.wrap(n)
}

// wrap truncates n to the field's width, and sign-extends the result if the field is signed.
func (f *field) wrap(n uint64) int64 {
	unused := 64 - f.width
	if f.signed {
		return int64(n<<unused) >> unused
	}
	return int64(n << unused >> unused)
}

func (f *field) put(value []byte, n int64) {
	for i := range f.width {
		at := f.at + i
		mask := byte(1) << (7 - at%8)
		value[at/8] &^= mask
		if n>>(f.width-1-i)&1 == 1 {
			value[at/8] |= mask
		}
	}
}

// next returns the field's value after a SET or INCRBY, given its old value. It returns false if the result is
// out of range and the overflow mode is FAIL.
func (f *field) next(was int64) (int64, bool) {
	low := int64(0)
	high := int64(1)<<(f.width-1) - 1
	if f.signed {
		low = -high - 1
	} else {
		high = 2*high + 1
	}
	var over, under bool
	to := f.n
	if f.verb == "INCRBY" {
		over = f.n > 0 && uint64(f.n) > uint64(high-was) // The difference may need all 64 bits.
		under = f.n < 0 && uint64(-f.n) > uint64(was-low)
		to += was
	} else {
		over = f.n > high || (!f.signed && f.n < 0) // An unsigned field treats a negative number as a very large one.
		under = f.signed && f.n < low
	}
	switch {
	case !over && !under:
		return to, true
	case f.overflow == "FAIL":
		return 0, false
	case f.overflow == "WRAP":
		return f.wrap(uint64(to)), true
	case over:
		return high, true
	}
	return low, true
}

func bitField(ks Keyspace, args [][]byte) resp.Value {
	old := ks.Get(args[1])
	fields, err := parseFields(args[2:])
	if err != nil {
		return resp.Fail(err)
	}
	if notString(old) {
		return resp.Fail(errWrongType)
	}
	end := int64(0)
	for _, f := range fields {
		if f.verb != "GET" {
			end = max(end, f.at+f.width)
		}
	}
	value := valueOf(old)
	if end > 0 {
		value = grown(value, end)
	}
	replies := make([]resp.Value, len(fields))
	for i := range fields {
		f := &fields[i]
		was := f.get(value)
		answer := was
		if f.verb != "GET" {
			next, ok := f.next(was)
			if !ok {
				replies[i] = resp.Null()
				continue
			}
			f.put(value, next)
			if f.verb == "INCRBY" {
				answer = next
			}
		}
		replies[i] = resp.Int(answer)
	}
	if end > 0 {
		setBits(ks, args[1], old, value)
	}
	return resp.Array(replies...)
}

func bitFieldRO(ks Keyspace, args [][]byte) resp.Value {
	e := ks.Get(args[1])
	fields, err := parseFields(args[2:])
	if err != nil {
		return resp.Fail(err)
	}
	for _, f := range fields {
		if f.verb != "GET" {
			return resp.Fail(resp.Error("ERR BITFIELD_RO only supports the GET subcommand"))
		}
	}
	if notString(e) {
		return resp.Fail(errWrongType)
	}
	replies := make([]resp.Value, len(fields))
	for i := range fields {
		replies[i] = resp.Int(fields[i].get(valueOf(e)))
	}
	return resp.Array(replies...)
}
