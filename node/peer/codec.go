package peer

import (
	"encoding/binary"
	"errors"
	"math"
	"slices"

	"github.com/thunderdb/thunderdb/internal/base/wire"
	"github.com/thunderdb/thunderdb/kv"
)

// The wire encoding uses unsigned varints for numbers, 64-bit big-endian integers for versions and clock
// readings, and a length prefix for byte strings. A flags byte says which optional fields follow. Decoders are
// pure functions, and the slices that they return alias their input.

// errMalformed is returned by the decoders for invalid input.
var errMalformed = errors.New("malformed frame")

func appendBytes(dst, b []byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(b)))
	return append(dst, b...)
}

func appendString(dst []byte, s string) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(s)))
	return append(dst, s...)
}

// appendInt appends n as an unsigned varint. A negative n is encoded as 0.
func appendInt(dst []byte, n int) []byte {
	return binary.AppendUvarint(dst, uint64(max(n, 0)))
}

func appendVersion(dst []byte, v kv.Version) []byte {
	dst = binary.BigEndian.AppendUint64(dst, v.Time)
	return binary.BigEndian.AppendUint64(dst, v.Node)
}

// flag returns bit if set is true, and 0 otherwise.
func flag(set bool, bit byte) byte {
	if set {
		return bit
	}
	return 0
}

// decoder extends [wire.Reader] with the types of the peer protocol. After the first failure, every read
// returns a zero value and err returns an error.
type decoder struct {
	wire.Reader
	text string // the last short string, cached because content types repeat
}

func newDecoder(b []byte) decoder { return decoder{Reader: wire.Reader{Rest: b}} }

// err returns errMalformed if any read has failed.
func (d *decoder) err() error {
	if d.Failed {
		return errMalformed
	}
	return nil
}

// int reads an unsigned varint, and fails if it exceeds 31 bits.
func (d *decoder) int() int {
	v := d.Uvarint()
	if v > math.MaxInt32 {
		d.Fail()
		return 0
	}
	return int(v)
}

// count reads the length of a list whose elements take at least size bytes each. It fails if the remaining
// input is too short for them, so that a bogus length cannot cause a large allocation.
func (d *decoder) count(size int) int {
	v := d.Uvarint()
	if v > uint64(len(d.Rest)/size) {
		d.Fail()
		return 0
	}
	return int(v)
}

// bytes returns a byte string that points into the input. Unlike Bytes, it returns
// nil for an empty one, and leaves no capacity for an append to overwrite the input.
func (d *decoder) bytes() []byte {
	v := d.Take(d.Uvarint())
	if len(v) == 0 {
		return nil
	}
	return slices.Clip(v)
}

// string reads a length-prefixed string. It does not allocate if the string equals the cached one.
func (d *decoder) string() string {
	b := d.bytes()
	if string(b) == d.text {
		return d.text
	}
	s := string(b)
	if len(s) <= 64 {
		d.text = s
	}
	return s
}

func (d *decoder) version() kv.Version {
	return kv.Version{Time: d.Uint64(), Node: d.Uint64()}
}

func (d *decoder) versions() []kv.Version {
	n := d.count(16)
	if n == 0 {
		return nil
	}
	list := make([]kv.Version, n)
	for i := range list {
		list[i] = d.version()
	}
	return list
}

// known fails the decoder if flags has a bit outside mask.
func (d *decoder) known(flags, mask byte) {
	if flags&^mask != 0 {
		d.Fail()
	}
}
