package watch

import (
	"iter"

	"github.com/thunderdb/thunderdb/internal/data/collection"
	"github.com/thunderdb/thunderdb/internal/engine/notify"
)

// Notifications iterates over the Redis events for a change, for clusters below feature.Notifications. They
// follow from the key's states, because the command is unknown.
func (c *Change) Notifications() iter.Seq[notify.Event] {
	return func(yield func(notify.Event) bool) {
		class, name := c.stateEvent()
		if key := []byte(c.stored); yield(notify.Event{Class: class, Name: name, Key: key}) && c.ttlEvent != "" {
			yield(notify.Event{Class: notify.Generic, Name: c.ttlEvent, Key: key})
		}
	}
}

func (c *Change) stateEvent() (class notify.Flags, name string) {
	switch t := collection.TypeOf(c.ContentType); {
	case c.Cause == causeExpired:
		return notify.Expired, c.Cause
	case c.Cause == causeEvicted:
		return notify.Evicted, c.Cause
	case c.Cause == CauseDeleted:
		return notify.Generic, "del"
	case t == collection.String:
		return notify.String, "set"
	default:
		return notify.ClassOf(t), notify.Change
	}
}
