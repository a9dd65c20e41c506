// Package collection stores hashes, lists, sets, sorted sets and streams: small ones in the value of
// an entry, and large ones in [Pages]. It does no I/O of its own, and never modifies the bytes that it
// is given.
//
// The entry's content type holds the [Type], so stores, replication and repair need not know about
// collections.
//
// # Inline format
//
//	1 | number of elements (uvarint) | elements
//
// An element is a name, followed in a hash by the field's value and in a sorted set by the score.
// Each part has a uvarint length prefix. A score is a big-endian float64 without its trailing zero
// bytes. Sorted sets are ordered by score, then name; hashes and sets by insertion. An empty
// collection is never stored.
//
// A hash in which a field has a TTL has this form:
//
//	3 | number of elements (uvarint) | key expiry (8) | elements
//
// Each value part then starts with the field's expiry time (uvarint). Times are in Unix milliseconds,
// and 0 means never. See [SetKeyExpiry] for why the key's own expiry is in the value.
//
// # Tree format
//
// A collection that exceeds its [Limits] moves into counted B+trees, and moves back at a quarter of
// them. Its value is then a stub. Sizes are in bytes, and fixed-size integers are big-endian.
//
//	stub       = 2 | TreeID (8) | root | second root, in a sorted set | TTLs, in a hash that has any
//	TTLs       = second root | first expiry (8) | last expiry, if all fields have one (8) | key expiry (8)
//	root       = level (1) | ref
//	ref        = PageID (4) | flags (1) | name length (1) | cells (4) | bytes (6)
//	page       = tag (1) | level (1) | cells if the level is 0, otherwise entries
//	entry      = ref | rank | name
//	cell       = rank | name part | 1 and expiry time (8), in a field with a TTL | value part
//	part       = size*2 (uvarint) | contents, or size*2+1 (uvarint) | descriptor
//	descriptor = 0 | length of the contents (4) | PageID (4) of each overflow page
//
// Cells are ordered by rank, then name, except in a list:
//
//	tag  B+tree                rank            value
//	l    list                  none            none
//	h    hash                  Position (4)    the field's value
//	e    hash, second          expiry (8)      none
//	s    set                   Position (4)    none
//	x    stream                none            the value
//	z    sorted set            score (8)       none
//	n    sorted set, second    Position (4)    score (8)
//
// A score here is a float64 with its sign bit set, or all bits inverted if it is negative.
//
// A ref counts the cells below it and their bytes, including overflow pages. Flag 1 says that there
// are overflow pages below it; other subtrees are freed without reading their leaves. An entry has the
// rank of its first cell, and with flag 2 also the name. Only e, z and x store names there, up to 128
// bytes. A search that needs a missing name reads it from the leaf.
//
// Leaves and branches split above 3 KiB and merge below 1 KiB, except at the ends of a B+tree. They
// have no counts or offsets of their own, so an edit changes one run of bytes in each. A part above
// 1 KiB is stored in overflow pages of up to 96 KiB, which have no header. Each page is checked
// against its ref whenever it is read.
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
	// expiringHash is an inline Hash in the format with field TTLs. Collection.Type reports it as Hash.
	expiringHash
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

// String returns the type's name in Redis: string, hash, list, set, zset or stream.
func (t Type) String() string { return typeNames[t] }

// ContentType returns the content type that marks an entry as this type.
func (t Type) ContentType() string { return contentTypes[t] }

func (t Type) isCollection() bool { return String < t && t < Unknown }

// paired reports whether elements have a second part after the name.
func (t Type) paired() bool { return t.valued() || t == SortedSet }

// valued reports whether elements have a Value.
func (t Type) valued() bool { return t == Hash || t == Stream || t == expiringHash }

// sorted reports whether elements are in the order of Compare.
func (t Type) sorted() bool { return t == SortedSet || t == Stream }
