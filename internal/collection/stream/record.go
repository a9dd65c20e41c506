package stream

import (
	"encoding/binary"
	"iter"

	"github.com/thunderdb/thunderdb/internal/collection"
)

// The first byte of an element's name selects its kind. IDs and integers are big-endian, and [x] is x
// with a uvarint length prefix.
const (
	kindMeta     = iota // no more name -> last ID, greatest deleted ID, entries added
	kindEntry           // ID -> number of strings (uvarint), [field] [value] ...
	kindGroup           // group -> last delivered ID, entries read
	kindConsumer        // [group] consumer -> seen time, active time
	kindPending         // [group] ID -> delivery time, deliveries, consumer
	kindOwner           // [group] [consumer] ID -> nothing
)

// Unknown is the value of a counter or time that has none.
const Unknown = -1

// Record is a decoded element: a Meta, Entry, Group, Consumer, Pending or Owner.
type Record interface {
	// Element returns the stored form.
	Element() collection.Element
}

// Meta is the element that every stream has, even one without entries.
type Meta struct {
	LastID       ID
	MaxDeletedID ID // trimming does not count
	EntriesAdded int64
}

// Entry is a message.
type Entry struct {
	ID    ID
	value []byte
}

// Group is a consumer group.
type Group struct {
	Name        []byte
	LastID      ID    // of the last delivered entry
	EntriesRead int64 // the position of LastID among all entries ever added, or Unknown
}

// Consumer is a member of a group. Times are in Unix milliseconds.
type Consumer struct {
	Group, Name []byte
	SeenAt      int64 // the last attempt to read or claim
	ActiveAt    int64 // the last successful one, or Unknown
}

// Pending is a delivery that has not been acknowledged. Its entry may have been deleted.
type Pending struct {
	Group, Consumer []byte
	ID              ID
	DeliveredAt     int64 // Unix milliseconds
	Deliveries      int64
}

// Owner indexes a Pending by its consumer.
type Owner struct {
	Group, Consumer []byte
	ID              ID
}

// NewEntry returns an entry of alternating fields and values.
func NewEntry(id ID, fields [][]byte) Entry {
	size := binary.MaxVarintLen32
	for _, field := range fields {
		size += len(field) + 2
	}
	value := binary.AppendUvarint(make([]byte, 0, size), uint64(len(fields)))
	for _, field := range fields {
		value = appendSized(value, field)
	}
	return Entry{id, value}
}

// Size returns the number of Fields and about how many bytes they have, without decoding them.
func (e Entry) Size() (fields, bytes int) {
	r := reader(e.value)
	return r.length(), len(e.value)
}

// AllFields yields what Fields returns.
func (e Entry) AllFields() iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		r := reader(e.value)
		for range r.length() {
			if !yield(r.sized()) {
				return
			}
		}
	}
}

// Fields returns the alternating fields and values.
func (e Entry) Fields() [][]byte {
	r := reader(e.value)
	fields := make([][]byte, r.length())
	for i := range fields {
		fields[i] = r.sized()
	}
	return fields
}

// Element implements [Record].
func (m Meta) Element() collection.Element {
	return collection.Element{Name: prefix(kindMeta), Value: appendInts(appendID(appendID(nil, m.LastID), m.MaxDeletedID), m.EntriesAdded)}
}

// Element implements [Record].
func (e Entry) Element() collection.Element {
	return collection.Element{Name: entryName(e.ID), Value: e.value}
}

// Element implements [Record].
func (g Group) Element() collection.Element {
	return collection.Element{Name: groupName(g.Name), Value: appendInts(appendID(nil, g.LastID), g.EntriesRead)}
}

// Element implements [Record].
func (c Consumer) Element() collection.Element {
	return collection.Element{Name: consumerName(c.Group, c.Name), Value: appendInts(nil, c.SeenAt, c.ActiveAt)}
}

// Element implements [Record].
func (p Pending) Element() collection.Element {
	return collection.Element{Name: pendingName(p.Group, p.ID), Value: append(appendInts(nil, p.DeliveredAt, p.Deliveries), p.Consumer...)}
}

// Element implements [Record].
func (o Owner) Element() collection.Element {
	return collection.Element{Name: appendID(prefix(kindOwner, o.Group, o.Consumer), o.ID)}
}

func (p Pending) owner() Owner { return Owner{p.Group, p.Consumer, p.ID} }

// Decode returns the record in an element, or nil if its kind is unknown. Missing bytes read as zero,
// so damaged elements cause no panic.
func Decode(e collection.Element) Record {
	if len(e.Name) == 0 {
		return nil
	}
	switch e.Name[0] {
	case kindMeta:
		return decodeMeta(e)
	case kindEntry:
		return decodeEntry(e)
	case kindGroup:
		return decodeGroup(e)
	case kindConsumer:
		return decodeConsumer(e)
	case kindPending:
		return decodePending(e)
	case kindOwner:
		return decodeOwner(e)
	}
	return nil
}

func readers(e collection.Element) (name, value reader) { return e.Name[min(1, len(e.Name)):], e.Value }

func decodeMeta(e collection.Element) Meta {
	value := reader(e.Value)
	return Meta{LastID: value.id(), MaxDeletedID: value.id(), EntriesAdded: value.int()}
}

func decodeEntry(e collection.Element) Entry {
	name, value := readers(e)
	return Entry{name.id(), value}
}

func decodeGroup(e collection.Element) Group {
	name, value := readers(e)
	return Group{Name: name, LastID: value.id(), EntriesRead: value.int()}
}

func decodeConsumer(e collection.Element) Consumer {
	name, value := readers(e)
	return Consumer{Group: name.sized(), Name: name.rest(), SeenAt: value.int(), ActiveAt: value.int()}
}

func decodePending(e collection.Element) Pending {
	name, value := readers(e)
	return Pending{Group: name.sized(), ID: name.id(), DeliveredAt: value.int(), Deliveries: value.int(), Consumer: value.rest()}
}

func decodeOwner(e collection.Element) Owner {
	name, _ := readers(e)
	return Owner{Group: name.sized(), Consumer: name.sized(), ID: name.id()}
}

// prefix returns what the names of a kind start with, within a group or consumer.
func prefix(kind byte, scopes ...[]byte) []byte {
	name := append(make([]byte, 0, 32), kind)
	for _, scope := range scopes {
		name = appendSized(name, scope)
	}
	return name
}

func entryName(id ID) []byte                 { return appendID(prefix(kindEntry), id) }
func groupName(group []byte) []byte          { return append(prefix(kindGroup), group...) }
func consumerName(group, name []byte) []byte { return append(prefix(kindConsumer, group), name...) }
func pendingName(group []byte, id ID) []byte { return appendID(prefix(kindPending, group), id) }

func appendSized(dst, data []byte) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(data))), data...)
}

func appendID(dst []byte, id ID) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(dst, id.Millis), id.Seq)
}

func appendInts(dst []byte, numbers ...int64) []byte {
	for _, n := range numbers {
		dst = binary.BigEndian.AppendUint64(dst, uint64(n))
	}
	return dst
}

// reader consumes a name or value.
type reader []byte

func (r *reader) take(n int) []byte {
	n = min(n, len(*r))
	taken := (*r)[:n:n]
	*r = (*r)[n:]
	return taken
}

func (r *reader) int() int64 {
	var data [8]byte
	copy(data[:], r.take(len(data)))
	return int64(binary.BigEndian.Uint64(data[:]))
}

// length reads a uvarint, and limits it to the number of remaining bytes.
func (r *reader) length() int {
	n, size := binary.Uvarint(*r)
	r.take(max(size, 0))
	return int(min(n, uint64(len(*r))))
}

func (r *reader) id() ID        { return ID{uint64(r.int()), uint64(r.int())} }
func (r *reader) sized() []byte { return r.take(r.length()) }
func (r *reader) rest() []byte  { return r.take(len(*r)) }
