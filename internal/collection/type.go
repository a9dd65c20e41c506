// Package collection stores hashes, lists, sets and sorted sets in the value of an entry. It does no
// I/O, and never modifies the bytes that it is given.
//
// The entry's content type holds the [Type], so stores, replication and repair need not know about
// collections. The value is:
//
//	format (1 byte) | number of elements (uvarint) | elements
//
// An element is a name, followed in a hash by the field's value and in a sorted set by the score.
// Each part has a uvarint length prefix. A score is a big-endian float64 without its trailing zero
// bytes. Sorted sets are ordered by score, then name; hashes and sets by insertion. An empty
// collection is never stored.
//
// Format 1 holds all elements inline. Other numbers are reserved, for example for the root of a tree.
package collection

import "strings"

// Type is the data type of a value.
type Type uint8

// The types. A HyperLogLog is a String, as in Redis.
const (
	String Type = iota
	Hash
	List
	Set
	SortedSet
	// Stream maps names to values in the order of the names. Package stream defines both.
	Stream
	// Unknown is a reserved content type that this build does not define.
	Unknown
)

// Clients cannot supply these content types, because NUL is invalid in an HTTP header.
var (
	contentTypes = [...]string{Hash: "\x00h", List: "\x00l", Set: "\x00s", SortedSet: "\x00z", Stream: "\x00x", Unknown: "\x00"}
	typeNames    = [...]string{String: "string", Hash: "hash", List: "list", Set: "set", SortedSet: "zset", Stream: "stream", Unknown: "unknown"}
)

// TypeOf returns the type of an entry with the given content type.
func TypeOf(contentType string) Type {
	if !strings.HasPrefix(contentType, "\x00") {
		return String
	}
	t := Hash
	for t < Unknown && contentTypes[t] != contentType {
		t++
	}
	return t
}

// ParseType is the inverse of [Type.String].
func ParseType(name string) (Type, bool) {
	for t := range Unknown {
		if typeNames[t] == name {
			return t, true
		}
	}
	return Unknown, false
}

// String returns the type's name in Redis: string, hash, list, set or zset.
func (t Type) String() string { return typeNames[t] }

// ContentType returns the content type that marks an entry as this type.
func (t Type) ContentType() string { return contentTypes[t] }

func (t Type) isCollection() bool { return String < t && t < Unknown }

// paired reports whether elements have a second part after the name.
func (t Type) paired() bool { return t.valued() || t == SortedSet }

// valued reports whether elements have a Value.
func (t Type) valued() bool { return t == Hash || t == Stream }

// sorted reports whether elements are in the order of Compare.
func (t Type) sorted() bool { return t == SortedSet || t == Stream }
