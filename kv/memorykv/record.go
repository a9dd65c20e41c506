package memorykv

import (
	"bytes"
	"encoding/binary"
	"math/bits"

	"github.com/thunderdb/thunderdb/internal/evict"
	"github.com/thunderdb/thunderdb/kv"
)

// A record is the encoding of an entry in an arena:
//
//	flags    1 byte
//	key      uvarint length, bytes
//	time     8 bytes, little-endian
//	node     1-byte dictionary ID, or 8 bytes with flagInlineNode
//	expires  8 bytes, only with flagExpires
//	type     1-byte dictionary ID, or uvarint length and bytes with flagInlineType
//	value    uvarint length, bytes
//	usage    4 bytes, only with flagUsage
//
// A gap between records is marked as filler. A one-byte gap holds flagPad. A longer one starts with
// flagFiller and a uvarint of the gap's total size, including this header.
const (
	flagDeleted = 1 << iota
	flagExpires
	flagInlineType
	flagInlineNode
	flagDead // the record was replaced or removed
	flagFiller
	flagPad
	flagUsage // the record may be evicted
)

// record holds the decoded fields of a record, except its content type. Its slices point into the arena.
type record struct {
	flags      byte
	version    kv.Version
	expires    int64
	key, value []byte
	size       int // bytes of the whole record
}

// live returns the record's contribution to the counts of live keys and bytes, which is zero for a tombstone.
func (r *record) live() counts {
	if r.flags&flagDeleted != 0 {
		return counts{}
	}
	return counts{1, int64(len(r.key) + len(r.value))}
}

// keyEquals reports whether the record at the beginning of b has this key.
func keyEquals(b, key []byte) bool {
	if n := int(b[1]); n < 0x80 {
		return n == len(key) && string(b[2:2+n]) == string(key)
	}
	stored, _ := takeBytes(b[1:])
	return bytes.Equal(stored, key)
}

// takeBytes reads a byte string with a uvarint length prefix from b, and returns it and the rest of b.
func takeBytes(b []byte) (taken, rest []byte) {
	n := uint64(b[0])
	used := 1
	if n >= 0x80 {
		n, used = binary.Uvarint(b)
	}
	end := used + int(n)
	return b[used:end:end], b[end:]
}

// parse decodes the record at the beginning of b.
func (d *dictionary) parse(b []byte) record {
	r := record{flags: b[0]}
	var rest []byte
	r.key, rest = takeBytes(b[1:])
	r.version.Time = binary.LittleEndian.Uint64(rest)
	if r.flags&flagInlineNode != 0 {
		r.version.Node = binary.LittleEndian.Uint64(rest[8:])
		rest = rest[16:]
	} else {
		r.version.Node = d.nodes.value(rest[8])
		rest = rest[9:]
	}
	if r.flags&flagExpires != 0 {
		r.expires = int64(binary.LittleEndian.Uint64(rest))
		rest = rest[8:]
	}
	if r.flags&flagInlineType != 0 {
		_, rest = takeBytes(rest)
	} else {
		rest = rest[1:]
	}
	r.value, rest = takeBytes(rest)
	r.size = len(b) - len(rest)
	if r.flags&flagUsage != 0 {
		r.size += len(usage{})
	}
	return r
}

// read decodes the record at the beginning of b into e, which must be zero. key must be the record's key. The
// value is appended to dst. For speed, read repeats the logic of parse instead of building a record first.
func (d *dictionary) read(b, key, dst []byte, e *kv.Entry) {
	e.Key = key
	flags := b[0]
	rest := b[1+sizeBytes(len(key)):]
	e.Deleted = flags&flagDeleted != 0
	e.Version.Time = binary.LittleEndian.Uint64(rest)
	if flags&flagInlineNode != 0 {
		e.Version.Node = binary.LittleEndian.Uint64(rest[8:])
		rest = rest[16:]
	} else {
		e.Version.Node = d.nodes.value(rest[8])
		rest = rest[9:]
	}
	if flags&flagExpires != 0 {
		e.Expires = int64(binary.LittleEndian.Uint64(rest))
		rest = rest[8:]
	}
	if flags&flagInlineType != 0 {
		var name []byte
		name, rest = takeBytes(rest)
		e.ContentType = string(name)
	} else {
		e.ContentType = d.types.value(rest[0])
		rest = rest[1:]
	}
	value, _ := takeBytes(rest)
	e.Value = append(dst, value...)
}

// fillerSize returns the size of the filler at the beginning of b, or 0 if b begins with a record.
func fillerSize(b []byte) int {
	switch {
	case b[0]&flagPad != 0:
		return 1
	case b[0]&flagFiller != 0:
		n, _ := binary.Uvarint(b[1:])
		return int(n)
	}
	return 0
}

// fillUp marks all of b as filler.
func fillUp(b []byte) {
	switch len(b) {
	case 0:
	case 1:
		b[0] = flagPad
	default:
		b[0] = flagFiller
		binary.PutUvarint(b[1:], uint64(len(b)))
	}
}

// draft is an entry that is ready to be encoded: its flags, dictionary IDs and record size are known.
type draft struct {
	*kv.Entry
	flags          byte
	typeID, nodeID byte
	size           int
}

func (d *dictionary) draft(e *kv.Entry) draft {
	r := draft{Entry: e, size: 1 + sizeBytes(len(e.Key)) + 8 + sizeBytes(len(e.Value))}
	if e.Deleted {
		r.flags |= flagDeleted
	}
	if e.Expires != 0 {
		r.flags |= flagExpires
		r.size += 8
	}
	if d.evictable != evict.NoKeys && d.evictable.Includes(e) {
		r.flags |= flagUsage
		r.size += len(usage{})
	}
	var ok bool
	if r.nodeID, ok = d.nodeID(e.Version.Node); ok {
		r.size++
	} else {
		r.flags |= flagInlineNode
		r.size += 8
	}
	if r.typeID, ok = d.typeID(e.ContentType); ok {
		r.size++
	} else {
		r.flags |= flagInlineType
		r.size += sizeBytes(len(e.ContentType))
	}
	return r
}

// sizeBytes returns the encoded size of an n-byte string with its uvarint length prefix.
func sizeBytes(n int) int { return (bits.Len(uint(n)|1)+6)/7 + n }

// write encodes the record into b, which must have at least r.size bytes.
func (r *draft) write(b []byte) {
	b[0] = r.flags
	b = putBytes(b[1:], r.Key)
	binary.LittleEndian.PutUint64(b, r.Version.Time)
	if r.flags&flagInlineNode != 0 {
		binary.LittleEndian.PutUint64(b[8:], r.Version.Node)
		b = b[16:]
	} else {
		b[8] = r.nodeID
		b = b[9:]
	}
	if r.flags&flagExpires != 0 {
		binary.LittleEndian.PutUint64(b, uint64(r.Expires))
		b = b[8:]
	}
	if r.flags&flagInlineType != 0 {
		b = putBytes(b, r.ContentType)
	} else {
		b[0] = r.typeID
		b = b[1:]
	}
	putBytes(b, r.Value)
}

// putBytes writes data with a uvarint length prefix to b, and returns the rest of b.
func putBytes[T []byte | string](b []byte, data T) []byte {
	n := binary.PutUvarint(b, uint64(len(data)))
	return b[n+copy(b[n:], data):]
}
