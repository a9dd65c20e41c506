package watch

import (
	"bytes"
	"cmp"
	"encoding/json"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/data/collection"
	"github.com/thunderdb/thunderdb/internal/data/jsonvalue"
	"github.com/thunderdb/thunderdb/internal/evict"
	"github.com/thunderdb/thunderdb/internal/vocab/namespace"
	"github.com/thunderdb/thunderdb/kv"
)

// The values of Change.Cause. The first two are also the names of Redis's events.
const (
	causeExpired = "expired"
	causeEvicted = "evicted"
	// CauseDeleted is the cause of an explicit deletion.
	CauseDeleted = "deleted"
)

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
	ttlEvent string      // Redis's name for the change of its TTL since the last known state, if any
	json     [2]struct { // without and with the value
		once sync.Once
		text []byte
		err  error
	}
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

func (c *Change) size() int { return len(c.Value) + 2*len(c.Key) + hintOverhead }

func (c *Change) kind() client.EventKind {
	if c.Deleted {
		return client.EventDelete
	}
	return client.EventPut
}

// Document returns the change as clients see it. It shares no memory with c.
func (c *Change) Document(values bool) client.Event {
	doc := client.Event{Cause: c.Cause}
	doc.Key, doc.KeyB64 = jsonvalue.TextOrBytes(c.Key)
	if doc.Deleted = c.Deleted; c.Version.Written() && (!c.Deleted || c.Cause == CauseDeleted) {
		doc.Version = c.Version.String()
	}
	if c.Expires != 0 {
		doc.Expires = new(time.UnixMilli(c.Expires).UTC())
	}
	switch t := collection.TypeOf(c.ContentType); {
	case c.Deleted:
	case t == collection.String:
		if doc.ContentType = cmp.Or(c.ContentType, "application/octet-stream"); values {
			doc.Value, doc.ValueB64 = jsonvalue.TextOrBytes(c.Value)
		}
	default:
		if doc.Type = t.String(); values && collection.TreeOf(&c.Entry) == 0 {
			// A damaged collection is reported like a large one. Reading the key names the fault.
			if elements, err := jsonvalue.AppendCollection(nil, t, c.Value); err == nil {
				doc.Elements = elements
			}
		}
	}
	doc.KeyB64, doc.ValueB64 = bytes.Clone(doc.KeyB64), bytes.Clone(doc.ValueB64)
	return doc
}

// JSON returns the Document on one line. It is encoded once for all watchers.
func (c *Change) JSON(values bool) ([]byte, error) {
	cached := &c.json[0]
	if values {
		cached = &c.json[1]
	}
	cached.once.Do(func() { cached.text, cached.err = json.Marshal(c.Document(values)) })
	return cached.text, cached.err
}
