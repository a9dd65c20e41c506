package watch

import (
	"iter"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/internal/watch/notify"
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

// legacyWire returns the cover without anyDB, for members that do not know reply.Edits.
func (c *cover) legacyWire() []wireScope {
	scopes := map[Scope]struct{}{}
	for s := range c.counts {
		if s.DB != anyDB {
			scopes[s] = struct{}{}
			continue
		}
		for db := range namespace.ID(namespace.Databases) {
			scopes[Scope{DB: db, Key: s.Key, Prefix: true}] = struct{}{}
		}
	}
	expanded := newCover(scopes)
	return expanded.wire()
}
