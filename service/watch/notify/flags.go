package notify

import (
	"fmt"
	"strings"

	"github.com/thunderdb/thunderdb/internal/collection"
)

// Flags is a value of Redis's notify-keyspace-events: classes of events, and kinds of channels.
type Flags uint16

// The flags, in the order of their letters. The values are part of the peer protocol.
const (
	Generic Flags = 1 << iota
	String
	List
	Set
	Hash
	SortedSet
	Expired
	Evicted
	Stream
	module
	New
	Keyspace
	Keyevent
	Miss

	letters = "g$lshzxetdnKEm"
	all     = "g$lshzxetd" // what A stands for
)

// ParseFlags is the inverse of [Flags.String], and accepts the letters in any order.
func ParseFlags(text string) (f Flags, err error) {
	for _, letter := range strings.ReplaceAll(text, "A", all) {
		at := strings.IndexRune(letters, letter)
		if at < 0 {
			return 0, fmt.Errorf("unknown event class %q: want any of A%s", letter, letters)
		}
		f |= 1 << at
	}
	return f, nil
}

// String returns the flags as CONFIG GET does.
func (f Flags) String() string {
	var text []byte
	for at := range len(letters) {
		if f&(1<<at) != 0 {
			text = append(text, letters[at])
		}
	}
	return strings.Replace(string(text), all, "A", 1)
}

// Classes returns the classes of the events that the flags send, which are none without a kind of channel.
func (f Flags) Classes() Flags {
	if f&(Keyspace|Keyevent) == 0 {
		return 0
	}
	return f &^ (Keyspace | Keyevent | module)
}

// ClassOf returns the class of the events on a type.
func ClassOf(t collection.Type) Flags {
	switch t {
	case collection.String:
		return String
	case collection.Hash:
		return Hash
	case collection.List:
		return List
	case collection.Set:
		return Set
	case collection.SortedSet:
		return SortedSet
	default:
		return Stream
	}
}
