package notify

import (
	"encoding/binary"
	"iter"

	"github.com/thunderdb/thunderdb/internal/base/wire"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
)

// Change names the event that follows every write of a collection. Redis does not have it.
const Change = "change"

// Nodes exchange kv.Publish operations with these content types, which those of clients lack.
const (
	eventsType  = "events"  // the value has events
	listenType  = "listen"  // the key is the sender's name, and the value has the classes that it wants
	settingType = "setting" // the value has the flags of a CONFIG SET
)

// messageBytes is the size from which a message takes no further events.
const messageBytes = 16 << 10

// Event is one keyspace notification.
type Event struct {
	Class Flags
	Name  string
	Key   []byte // as stored
	// Expires is when the key has expired, if the class is Expired.
	Expires int64
	// evicted, unless it is 0, is the kv.Version.Time of an entry that one replica has evicted. The event
	// only happens once a majority has reported it.
	evicted uint64
}

// Expiry returns the event of a key that has expired at a Unix millisecond.
func Expiry(key []byte, at int64) Event {
	return Event{Class: Expired, Name: "expired", Key: key, Expires: at}
}

// Log collects events in messages. Other messages may be appended between them.
type Log struct {
	// Wanted is the classes that Add keeps.
	Wanted   Flags
	Messages []kv.Op
	// Bytes is the size of all events.
	Bytes int
}

// Add appends an event if it is wanted, and not of an internal key.
func (l *Log) Add(e Event) {
	if l.Wanted&e.Class == 0 || namespace.Of(e.Key) == namespace.Internal {
		return
	}
	if n := len(l.Messages); n == 0 || !HasEvents(&l.Messages[n-1]) || len(l.Messages[n-1].Value) >= messageBytes {
		l.Messages = append(l.Messages, Message(nil))
	}
	m := &l.Messages[len(l.Messages)-1]
	data := m.Value
	for _, n := range [...]uint64{uint64(e.Class), uint64(e.Expires), e.evicted, uint64(len(e.Name))} {
		data = binary.AppendUvarint(data, n)
	}
	data = append(binary.AppendUvarint(append(data, e.Name...), uint64(len(e.Key))), e.Key...)
	l.Bytes += len(data) - len(m.Value)
	m.Value = data
}

// Message returns the message with encoded events.
func Message(events []byte) kv.Op { return message(eventsType, "", events) }

func message(contentType, sender string, value []byte) kv.Op {
	return kv.Op{Verb: kv.Publish, Entry: kv.Entry{Key: []byte(sender), Value: value, ContentType: contentType}}
}

// HasEvents reports whether a kv.Publish is from [Message].
func HasEvents(m *kv.Op) bool { return m.ContentType == eventsType }

// Decode iterates over the events in the value of a message. Their keys refer to it.
func Decode(data []byte) iter.Seq[Event] {
	return func(yield func(Event) bool) {
		for in := (wire.Reader{Rest: data}); len(in.Rest) > 0; {
			e := Event{Class: Flags(in.Uvarint()), Expires: int64(in.Uvarint()), evicted: in.Uvarint(), Name: string(in.Bytes()), Key: in.Bytes()}
			if in.Failed || !yield(e) {
				return
			}
		}
	}
}
