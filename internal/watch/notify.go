package watch

import (
	"fmt"
	"iter"
	"strings"

	"github.com/thunderdb/thunderdb/internal/collection"
)

const (
	allClasses = "g$lshzxetd" // what A stands for
	otherFlags = "nKEm"
)

// NotifyFlags is a value of Redis's notify-keyspace-events, in the form that CONFIG GET returns.
type NotifyFlags string

// ParseNotifyFlags validates and normalizes flags.
func ParseNotifyFlags(text string) (NotifyFlags, error) {
	text = strings.ReplaceAll(text, "A", allClasses)
	for _, flag := range text {
		if !strings.ContainsRune(allClasses+otherFlags, flag) {
			return "", fmt.Errorf("unknown event class %q: want any of A%s", flag, allClasses+otherFlags)
		}
	}
	ordered := strings.Map(func(flag rune) rune {
		if strings.ContainsRune(text, flag) {
			return flag
		}
		return -1
	}, allClasses+otherFlags)
	return NotifyFlags(strings.Replace(ordered, allClasses, "A", 1)), nil
}

// Has reports whether a flag is set.
func (f NotifyFlags) Has(flag rune) bool {
	return strings.ContainsRune(string(f), flag) || strings.HasPrefix(string(f), "A") && strings.ContainsRune(allClasses, flag)
}

// Active reports whether the flags select any notification.
func (f NotifyFlags) Active() bool {
	return strings.ContainsAny(string(f), "KE") && strings.ContainsAny(string(f), "A"+allClasses)
}

// Notifications iterates over the classes and names of the Redis events for a change. They follow
// from the key's states, because the command is unknown.
func (c *Change) Notifications() iter.Seq2[rune, string] {
	return func(yield func(rune, string) bool) {
		if yield(c.stateEvent()) && c.ttlEvent != "" {
			yield('g', c.ttlEvent)
		}
	}
}

func (c *Change) stateEvent() (class rune, event string) {
	switch c.Cause {
	case causeExpired:
		return 'x', c.Cause
	case causeEvicted:
		return 'e', c.Cause
	case CauseDeleted:
		return 'g', "del"
	}
	switch collection.TypeOf(c.ContentType) {
	case collection.String:
		return '$', "set"
	case collection.Hash:
		return 'h', "change"
	case collection.List:
		return 'l', "change"
	case collection.Set:
		return 's', "change"
	case collection.SortedSet:
		return 'z', "change"
	default:
		return 't', "change"
	}
}
