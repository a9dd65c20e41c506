// Package namespace maps the keys of the 16 Redis databases, and ThunderDB's internal keys, to the
// single keyspace that nodes store and replicate.
//
// A key of database 0 is stored as it is. Any other is stored behind a marker and its namespace's
// number. A key of database 0 that starts with the marker is escaped, so clients can use any bytes
// and still cannot reach another namespace. The mapping preserves the order and the prefixes of keys
// within a namespace. It is part of the stored format.
//
// [FormatCursor] and [ParseCursor] encode the position of an unsorted listing among the stored keys.
package namespace

import "slices"

// ID is a database number, or Internal.
type ID uint8

const (
	// Databases is the number of databases. Their IDs start at 0.
	Databases = 16
	// Internal keys are replicated like any other, but never listed, counted, exported or flushed.
	Internal ID = Databases
	// Overhead is the most that ID.Key adds to a key's length.
	Overhead = len(marker) + 1
)

// marker is invalid UTF-8 followed by random bytes, so that keys stored by earlier releases are
// unlikely to start with it.
const marker = "\xff\xfe\x9c\x17\xd3\x6b\xa5\x0e"

func marked(key []byte) bool { return len(key) >= len(marker) && string(key[:len(marker)]) == marker }

// Key returns the stored form of a client's key or key prefix. It may be key itself.
func (id ID) Key(key []byte) []byte {
	if id == 0 && !marked(key) {
		return key
	}
	return id.mark(key)
}

func (id ID) mark(key []byte) []byte { return slices.Concat([]byte(marker), []byte{byte(id)}, key) }

// Split is the inverse of ID.Key. The key that it returns is a part of stored.
func Split(stored []byte) (ID, []byte) {
	if len(stored) < Overhead || !marked(stored) {
		return 0, stored
	}
	return min(ID(stored[len(marker)]), Internal), stored[Overhead:]
}

// Of returns the namespace of a stored key.
func Of(stored []byte) ID {
	id, _ := Split(stored)
	return id
}

// ClientKey returns a stored key as clients know it.
func ClientKey(stored []byte) []byte {
	_, key := Split(stored)
	return key
}

// Gap returns the range of stored keys, end excluded, that do not belong to database 0. Keys of
// database 0 can sort on both sides of it.
func Gap() (start, end []byte) {
	end = []byte(marker)
	end[len(end)-1]++
	return ID(1).mark(nil), end
}
