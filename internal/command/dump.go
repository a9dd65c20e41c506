package command

import (
	"encoding/binary"
	"hash/crc64"
	"strconv"
	"strings"

	"github.com/thunderdb/thunderdb/internal/resp"
	"github.com/thunderdb/thunderdb/kv"
)

// DUMP writes a value as Redis has it in its RDB files, and RESTORE reads it: a byte that says its
// type, the string, two bytes with the version of the format, and the CRC-64 of all that.

const (
	// dumpVersion is what Redis 5 and all that came after it read.
	dumpVersion = 9
	// newestDump is the version of Valkey 9. Strings are the same in all versions up to it.
	newestDump = 80

	dumpedString = 0  // the type
	dumpFoot     = 10 // bytes behind the value

	errDumpSum    = resp.Error("ERR DUMP payload version or checksum are wrong")
	errDumpFormat = resp.Error("ERR Bad data format")
	errDumpType   = resp.Error("ERR Bad data format: only strings can be restored")
)

// dumpSum returns the CRC-64 by which Redis protects what it dumps (that of Jones, 2002).
func dumpSum(b []byte) uint64 {
	const jones = 0x95ac9329ac4bc9b5
	return ^crc64.Update(^uint64(0), crc64.MakeTable(jones), b) // Go inverts it before and after
}

func dump(ks Keyspace, args [][]byte) resp.Value {
	e := ks.Get(args[1])
	if notString(e) {
		return resp.Fail(resp.Error("ERR DUMP supports only strings; use thunderdb export to copy collections"))
	}
	if e == nil {
		return resp.Null()
	}
	b := append(make([]byte, 0, len(e.Value)+16), dumpedString)
	switch n := len(e.Value); {
	case n < 1<<6:
		b = append(b, byte(n))
	case n < 1<<14:
		b = binary.BigEndian.AppendUint16(b, 0x4000|uint16(n))
	default:
		b = binary.BigEndian.AppendUint32(append(b, 0x80), uint32(n))
	}
	b = binary.LittleEndian.AppendUint16(append(b, e.Value...), dumpVersion)
	return resp.Bulk(binary.LittleEndian.AppendUint64(b, dumpSum(b)))
}

// parseDump returns the string that was dumped.
func parseDump(b []byte) ([]byte, error) {
	foot := len(b) - dumpFoot
	if foot < 0 || binary.LittleEndian.Uint16(b[foot:]) > newestDump || binary.LittleEndian.Uint64(b[foot+2:]) != dumpSum(b[:foot+2]) {
		return nil, errDumpSum
	}
	if foot > 0 && b[0] != dumpedString {
		return nil, errDumpType
	}
	r := dumpReader{rest: b[:foot]}
	r.take(1)
	value := r.string()
	if r.broken {
		return nil, errDumpFormat
	}
	return value, nil
}

// dumpReader reads what was dumped. Once that is broken, it reads nothing more.
type dumpReader struct {
	rest   []byte
	broken bool
}

func (r *dumpReader) take(n uint64) []byte {
	if r.broken = r.broken || n > uint64(len(r.rest)); r.broken {
		return nil
	}
	b := r.rest[:n]
	r.rest = r.rest[n:]
	return b
}

// number reads one of so many bytes, the highest first.
func (r *dumpReader) number(size uint64) (n uint64) {
	for _, b := range r.take(size) {
		n = n<<8 | uint64(b)
	}
	return n
}

// length reads how long something is, or in which form it is where special.
func (r *dumpReader) length() (n uint64, special bool) {
	head := r.number(1)
	low := head & 0x3f
	switch {
	case head>>6 == 0:
		return low, false
	case head>>6 == 1:
		return low<<8 | r.number(1), false
	case head>>6 == 3:
		return low, true
	case head == 0x80:
		return r.number(4), false
	case head == 0x81:
		return r.number(8), false
	}
	r.broken = true
	return 0, false
}

// string reads a string: as it is, as a whole number of 1, 2 or 4 bytes, or compressed.
func (r *dumpReader) string() []byte {
	const compressed = 3
	n, special := r.length()
	switch {
	case !special:
		return r.take(n)
	case n < compressed:
		b := r.take(1 << n)
		number := int64(0)
		for i := len(b) - 1; i >= 0; i-- { // the lowest comes first
			number = number<<8 | int64(b[i])
		}
		unused := 64 - 8*len(b)
		return strconv.AppendInt(nil, number<<unused>>unused, 10)
	case n == compressed:
		packed, _ := r.length()
		size, _ := r.length()
		value, ok := unpack(r.take(packed), size)
		r.broken = r.broken || !ok
		return value
	}
	r.broken = true
	return nil
}

// unpack returns the size bytes that LZF has made packed of, and false where they are not that
// many, or too many.
func unpack(packed []byte, size uint64) (value []byte, ok bool) {
	if size > maxString {
		return nil, false
	}
	for len(packed) > 0 && uint64(len(value)) < size {
		head := int(packed[0])
		packed = packed[1:]
		if head < 1<<5 { // so many bytes and one follow as they are
			if len(packed) <= head {
				return nil, false
			}
			value, packed = append(value, packed[:head+1]...), packed[head+1:]
			continue
		}
		n := head >> 5 // and two more are repeated
		if n == 7 && len(packed) > 0 {
			n += int(packed[0])
			packed = packed[1:]
		}
		if len(packed) == 0 {
			return nil, false
		}
		from := len(value) - 1 - (head&0x1f<<8 | int(packed[0]))
		packed = packed[1:]
		if from < 0 {
			return nil, false
		}
		for i := range n + 2 { // they may go on into what is appended
			value = append(value, value[from+i])
		}
	}
	return value, len(packed) == 0 && uint64(len(value)) == size
}

// restore is RESTORE key ttl dump [REPLACE] [ABSTTL] [IDLETIME seconds] [FREQ frequency]. How often
// or when a key was used is not kept.
func restore(ks Keyspace, args [][]byte) resp.Value {
	old := ks.Get(args[1])
	replace, absolute, err := parseRestore(args[4:])
	if err != nil {
		return resp.Fail(err)
	}
	if old != nil && !replace {
		return resp.Fail(resp.Error("BUSYKEY Target key name already exists."))
	}
	expires, err := ParseInt(args[2])
	if err != nil {
		return resp.Fail(err)
	}
	if expires < 0 {
		return resp.Fail(resp.Error("ERR Invalid TTL value, must be >= 0"))
	}
	value, err := parseDump(args[3])
	if err != nil {
		return resp.Fail(err)
	}
	if expires > 0 && !absolute {
		var ok bool
		if expires, ok = moment("PX", expires, ks.Now()); !ok {
			return resp.Fail(expiryError("restore"))
		}
	}
	setExpiry(ks, args[1], &kv.Entry{Value: value}, expires)
	return resp.OK()
}

func parseRestore(options [][]byte) (replace, absolute bool, err error) {
	var used string // IDLETIME or FREQ, which exclude each other
	for len(options) > 0 {
		word := strings.ToUpper(string(options[0]))
		options = options[1:]
		switch {
		case word == "REPLACE":
			replace = true
			continue
		case word == "ABSTTL":
			absolute = true
			continue
		case word != "IDLETIME" && word != "FREQ", len(options) == 0, used != "" && used != word:
			return false, false, ErrSyntax
		}
		used = word
		n, err := ParseInt(options[0])
		switch {
		case err != nil:
			return false, false, err
		case word == "IDLETIME" && n < 0:
			return false, false, resp.Error("ERR Invalid IDLETIME value, must be >= 0")
		case word == "FREQ" && (n < 0 || n > 255):
			return false, false, resp.Error("ERR Invalid FREQ value, must be >= 0 and <= 255")
		}
		options = options[1:]
	}
	return replace, absolute, nil
}
