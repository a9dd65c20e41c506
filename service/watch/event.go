package watch

import (
	"bytes"
	"cmp"
	"time"
	"unsafe"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/collection/jsonvalue"
	"github.com/thunderdb/thunderdb/internal/evict"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
)

// The values of Change.Cause. The first two are also the names of Redis's events.
const (
	causeExpired = "expired"
	causeEvicted = "evicted"
	// CauseDeleted is the cause of an explicit deletion.
	CauseDeleted = "deleted"
)

// changeOverhead is about the size of a Change and its JSON without the key and value.
const changeOverhead = 400

// Event is what a watcher receives.
type Event struct {
	Kind   client.EventKind
	Cursor Cursor
	Change *Change // of a put or delete
}

// Change is a committed state of a key. Watchers share it, so it must not be modified.
type Change struct {
	kv.Entry        // with the key as clients know it
	Cause    string // why the key is missing

	stored   string
	digest   uint64
	omitted  bool // it is for watchers that want no values
	encoding encoding

	// Hub.mu guards the rest.
	holders int
	charged int     // bytes, while it has holders
	bare    *Change // see withoutValue
}

func newChange(d *dirty, e kv.Entry, missing bool) *Change {
	c := &Change{Entry: e, stored: d.key}
	switch {
	case !missing:
		c.digest = digest(&e)
	case e.Expires != 0:
		c.Cause = causeExpired
	case evict.IsFloor(e.Version):
		c.Cause = causeEvicted
	case d.cause == causeExpired && d.version.IsZero(), d.cause == causeEvicted:
		c.Cause = d.cause
	default:
		c.Cause = CauseDeleted
	}
	if missing {
		c.Entry = kv.Entry{Version: e.Version, Deleted: true}
	}
	c.Key = namespace.ClientKey([]byte(d.key))
	return c
}

// withoutValue returns the change for watchers that want no values, so that they do not keep one in memory.
func (c *Change) withoutValue() *Change {
	if c.bare == nil {
		c.bare = &Change{Entry: c.Entry, Cause: c.Cause, stored: c.stored, omitted: true}
		c.bare.Value = nil
	}
	return c.bare
}

// size returns about how much memory the change takes, with its encoding.
func (c *Change) size() int { return len(c.Value) + c.encodingBytes() + 3*len(c.Key) + changeOverhead }

// writeVersion returns the version of the write that caused the change, or zero for an expiry or eviction.
func (c *Change) writeVersion() kv.Version {
	if c.Deleted && c.Cause != CauseDeleted {
		return kv.Version{}
	}
	return c.Version
}

func (c *Change) kind() client.EventKind {
	if c.Deleted {
		return client.EventDelete
	}
	return client.EventPut
}

// Document returns the change as clients see it. It shares no mutable memory with c.
func (c *Change) Document() client.Event { return c.document(!c.omitted) }

func (c *Change) document(values bool) client.Event {
	doc := client.Event{Cause: c.Cause}
	doc.Key, doc.KeyB64 = jsonvalue.TextOrBytes(c.Key)
	doc.Deleted = c.Deleted
	if c.writeVersion().Written() {
		doc.Version = c.Version.String()
	}
	if c.Expires != 0 {
		doc.Expires = new(time.UnixMilli(c.Expires).UTC())
	}
	switch t := collection.TypeOf(c.ContentType); {
	case c.Deleted:
	case t == collection.String:
		doc.ContentType = cmp.Or(c.ContentType, "application/octet-stream")
		if values {
			doc.Value, doc.ValueB64 = c.textOrBytes()
		}
	default:
		doc.Type = t.String()
		if values && collection.TreeOf(&c.Entry) == 0 {
			// A damaged collection is reported like a large one. Reading the key names the fault.
			if elements, err := jsonvalue.AppendCollection(nil, t, c.Value); err == nil {
				doc.Elements = elements
			}
		}
	}
	doc.KeyB64 = bytes.Clone(doc.KeyB64)
	doc.ValueB64 = bytes.Clone(doc.ValueB64)
	return doc
}

// textOrBytes is jsonvalue.TextOrBytes of the value. Embedded watchers share a large text.
func (c *Change) textOrBytes() (*string, []byte) {
	if !c.isLargeString() || !jsonvalue.IsText(c.Value) {
		return jsonvalue.TextOrBytes(c.Value)
	}
	return new(unsafe.String(unsafe.SliceData(c.Value), len(c.Value))), nil // a Change is never modified
}
