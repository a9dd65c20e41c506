package jsonvalue

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/thunderdb/thunderdb/internal/base/strictjson"
	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/collection/stream"
)

// A stream is an array with one object per stored element. Each has a "kind", and converts without
// the others. docs/reference/formats.md#streams lists the kinds.

// itemWriter appends the members of a stream's item.
type itemWriter []byte

func startItem(dst []byte, kind string) itemWriter { return append(dst, `{"kind":"`+kind+`"`...) }

func (w itemWriter) name(name string) []byte {
	return append(append(append(w, `,"`...), name...), `":`...)
}

func (w itemWriter) string(name string, s []byte) itemWriter { return appendString(w.name(name), s) }

func (w itemWriter) id(name string, id stream.ID) itemWriter {
	return append(id.Append(append(w.name(name), '"')), '"')
}

func (w itemWriter) int(name string, n int64) itemWriter {
	if n == stream.Unknown {
		return append(w.name(name), "null"...)
	}
	return strconv.AppendInt(w.name(name), n, 10)
}

func (w itemWriter) strings(name string, all [][]byte) itemWriter {
	w = append(w.name(name), '[')
	for i, s := range all {
		if i > 0 {
			w = append(w, ',')
		}
		w = appendString(w, s)
	}
	return append(w, ']')
}

// appendStreamItem appends the JSON of one element of a stream.
func appendStreamItem(dst []byte, e collection.Element) ([]byte, error) {
	var w itemWriter
	switch r := stream.Decode(e).(type) {
	case stream.Meta:
		w = startItem(dst, "stream").id("last_id", r.LastID).id("max_deleted_id", r.MaxDeletedID).int("entries_added", r.EntriesAdded)
	case stream.Entry:
		w = startItem(dst, "entry").id("id", r.ID).strings("fields", r.Fields())
	case stream.Group:
		w = startItem(dst, "group").string("group", r.Name).id("last_id", r.LastID).int("entries_read", r.EntriesRead)
	case stream.Consumer:
		w = startItem(dst, "consumer").string("group", r.Group).string("consumer", r.Name).int("seen_at", r.SeenAt).int("active_at", r.ActiveAt)
	case stream.Pending:
		w = startItem(dst, "pending").string("group", r.Group).string("consumer", r.Consumer).id("id", r.ID).
			int("delivered_at", r.DeliveredAt).int("deliveries", r.Deliveries)
	case stream.Owner:
		w = startItem(dst, "owner").string("group", r.Group).string("consumer", r.Consumer).id("id", r.ID)
	default:
		return dst, fmt.Errorf("%w: a stream has an element of an unknown kind", collection.ErrInvalid)
	}
	return append(w, '}'), nil
}

// itemReader consumes the members of a stream's item, and keeps the first error.
type itemReader struct {
	members map[string]json.RawMessage
	err     error
}

func readMember[T any](r *itemReader, name string, parse func(decoder) (T, error)) (value T) {
	doc, ok := r.members[name]
	delete(r.members, name)
	err := errors.New("missing")
	if ok {
		value, err = parse(newDecoder(doc))
	}
	if err != nil && r.err == nil {
		r.err = fmt.Errorf("%s: %w", name, err)
	}
	return value
}

func (r *itemReader) string(name string) []byte { return readMember(r, name, decoder.string) }
func (r *itemReader) id(name string) stream.ID  { return readMember(r, name, decoder.streamID) }
func (r *itemReader) int(name string) int64     { return readMember(r, name, decoder.counter) }

func (d decoder) streamID() (stream.ID, error) {
	text, err := d.string()
	id, ok := stream.ParseID(text, 0)
	if err != nil || !ok {
		return id, errors.New(`want an ID such as "1700000000000-0"`)
	}
	return id, nil
}

// counter reads an integer, or null as stream.Unknown.
func (d decoder) counter() (int64, error) {
	n := int64(stream.Unknown)
	if d.Decode(&n) != nil {
		return 0, errors.New("want an integer")
	}
	return n, nil
}

func (d decoder) strings() (all [][]byte, err error) {
	if !d.consume(json.Delim('[')) {
		return nil, errors.New("want an array")
	}
	for d.More() {
		s, err := d.string()
		if err != nil {
			return nil, err
		}
		all = append(all, s)
	}
	return all, nil
}

// streamItem reads and checks one item of a stream.
func (d decoder) streamItem() (collection.Element, error) {
	r := &itemReader{}
	var item json.RawMessage
	if d.Decode(&item) != nil || json.Unmarshal(item, &r.members) != nil {
		return collection.Element{}, errors.New(`want a JSON object with a "kind"`)
	}
	var record stream.Record
	switch kind := r.string("kind"); string(kind) {
	case "stream":
		record = stream.Meta{LastID: r.id("last_id"), MaxDeletedID: r.id("max_deleted_id"), EntriesAdded: r.int("entries_added")}
	case "entry":
		record = stream.NewEntry(r.id("id"), readMember(r, "fields", decoder.strings))
	case "group":
		record = stream.Group{Name: r.string("group"), LastID: r.id("last_id"), EntriesRead: r.int("entries_read")}
	case "consumer":
		record = stream.Consumer{Group: r.string("group"), Name: r.string("consumer"), SeenAt: r.int("seen_at"), ActiveAt: r.int("active_at")}
	case "pending":
		record = stream.Pending{
			Group: r.string("group"), Consumer: r.string("consumer"), ID: r.id("id"),
			DeliveredAt: r.int("delivered_at"), Deliveries: r.int("deliveries"),
		}
	case "owner":
		record = stream.Owner{Group: r.string("group"), Consumer: r.string("consumer"), ID: r.id("id")}
	default:
		return collection.Element{}, fmt.Errorf("kind %.64q: want stream, entry, group, consumer, pending or owner", kind)
	}
	switch {
	case r.err != nil:
		return collection.Element{}, r.err
	case len(r.members) > 0:
		return collection.Element{}, fmt.Errorf("unknown member %.64q", slices.Min(slices.Collect(maps.Keys(r.members))))
	}
	if err := strictjson.CheckRepeats(item); err != nil {
		return collection.Element{}, err
	}
	return record.Element(), stream.Check(record)
}
