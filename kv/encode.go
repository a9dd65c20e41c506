package kv

import (
	"encoding/binary"
	"fmt"
)

// Stores that keep an entry as a byte string under its key use this encoding:
//
//	16 bytes  version: time, then node, big-endian
//	 1 byte   flags (the constants below)
//	 8 bytes  expiry, big-endian, only if encodedExpires is set
//	 uvarint  length of the content type, followed by the content type
//	 the rest value
//
// The first [RankSize] bytes determine which of two entries supersedes the other, so entries can be compared
// without decoding the rest. This format is persisted, so it may only be extended, by a new flag that older
// readers reject.
const (
	encodedDeleted = 0x80 // the highest bit, so that it dominates when flag bytes are compared
	encodedExpires = 0x01
	encodedFlags   = encodedDeleted | encodedExpires
)

// RankSize is the length of the prefix of an encoded entry that holds its version and flags. See [Rank].
const RankSize = 17

// AppendEntry appends the binary encoding of e, without its key, to dst. [ParseEntry] decodes it.
func AppendEntry(dst []byte, e *Entry) []byte {
	dst = binary.BigEndian.AppendUint64(dst, e.Version.Time)
	dst = binary.BigEndian.AppendUint64(dst, e.Version.Node)
	flags := byte(0)
	if e.Deleted {
		flags |= encodedDeleted
	}
	if e.Expires == 0 {
		dst = append(dst, flags)
	} else {
		dst = append(dst, flags|encodedExpires)
		dst = binary.BigEndian.AppendUint64(dst, uint64(e.Expires))
	}
	dst = binary.AppendUvarint(dst, uint64(len(e.ContentType)))
	dst = append(dst, e.ContentType...)
	return append(dst, e.Value...)
}

// ParseEntry decodes the output of [AppendEntry]. The returned entry has no Key, and its Value shares memory
// with data. Any error wraps [ErrCorrupt].
func ParseEntry(data []byte) (Entry, error) {
	version, deleted, err := Rank(data)
	if err != nil {
		return Entry{}, err
	}
	e := Entry{Version: version, Deleted: deleted}
	flags := data[RankSize-1]
	rest := data[RankSize:]
	if flags&^encodedFlags != 0 {
		return Entry{}, fmt.Errorf("%w: an entry has unknown flags %#x", ErrCorrupt, flags)
	}
	if flags&encodedExpires != 0 {
		if len(rest) < 8 {
			return Entry{}, errTruncated(data)
		}
		e.Expires = int64(binary.BigEndian.Uint64(rest))
		rest = rest[8:]
	}
	n, used := binary.Uvarint(rest)
	if used <= 0 || n > uint64(len(rest)-used) {
		return Entry{}, errTruncated(data)
	}
	rest = rest[used:]
	e.ContentType = contentTypeOf(rest[:n])
	e.Value = rest[n:]
	return e, nil
}

// Rank returns the version and tombstone flag of an encoded entry, which are the fields that
// [Entry.Supersedes] compares. It reads only the first [RankSize] bytes.
func Rank(data []byte) (version Version, deleted bool, err error) {
	if len(data) < RankSize {
		return Version{}, false, errTruncated(data)
	}
	version.Time = binary.BigEndian.Uint64(data)
	version.Node = binary.BigEndian.Uint64(data[8:])
	return version, data[RankSize-1]&encodedDeleted != 0, nil
}

func errTruncated(data []byte) error {
	return fmt.Errorf("%w: an entry of %d bytes is truncated", ErrCorrupt, len(data))
}

// contentTypeOf returns b as a string, without allocating for the common ones.
func contentTypeOf(b []byte) string {
	for _, common := range [...]string{
		"", "text/plain; charset=utf-8", "application/octet-stream", "application/json",
		"application/x-www-form-urlencoded", "text/plain",
		"\x00h", "\x00l", "\x00s", "\x00z", "\x00x", // see internal/collection
		"\x00t", // see internal/store/claim
	} {
		if string(b) == common {
			return common
		}
	}
	return string(b)
}
