// Package stream stores a Redis stream and its consumer groups in one collection that is ordered by
// name. record.go defines the elements. Each operation takes O(log n) lookups per element that it
// reads or changes, and counts are differences of indexes.
package stream

import (
	"bytes"
	"iter"
	"maps"
	"slices"

	"github.com/thunderdb/thunderdb/internal/collection"
)

// Stream is a view of a collection of type collection.Stream, for the duration of one command.
//
// Changes to single groups, consumers and pending entries are buffered until Flush, so a command can
// still fail after making them. Lookups by name or ID see them, but ranges do not. Methods that say
// so change the collection immediately, which invalidates all ranges.
type Stream struct {
	Meta
	c       *collection.Collection
	stored  *Meta                          // nil if the stream is new
	changes map[string]*collection.Element // nil deletes the name
}

// Open returns the stream in c, which is empty for a new stream.
func Open(c *collection.Collection) *Stream {
	s := &Stream{c: c}
	if e, ok := s.find(prefix(kindMeta)); ok {
		stored := decodeMeta(e)
		s.Meta = stored
		s.stored = &stored
	}
	return s
}

// Put adds or replaces a group or consumer.
func (s *Stream) Put(r Record) {
	e := r.Element()
	s.change(e.Name, &e)
}

func (s *Stream) change(name []byte, e *collection.Element) {
	if s.changes == nil {
		s.changes = map[string]*collection.Element{}
	}
	s.changes[string(name)] = e
}

func (s *Stream) find(name []byte) (collection.Element, bool) {
	switch e, changed := s.changes[string(name)]; {
	case e != nil:
		return *e, true
	case changed:
		return collection.Element{}, false
	}
	e, index := s.c.Find(name)
	return e, index >= 0
}

// Flush writes Meta and the buffered changes to the collection.
func (s *Stream) Flush() {
	var put []collection.Element
	var deleted [][]byte
	if meta := s.Meta; s.stored == nil || *s.stored != meta {
		put = append(put, meta.Element())
		s.stored = &meta
	}
	for _, name := range slices.Sorted(maps.Keys(s.changes)) {
		if e := s.changes[name]; e != nil {
			put = append(put, *e)
		} else {
			deleted = append(deleted, []byte(name))
		}
	}
	s.c.Put(differs, put...)
	s.c.Delete(deleted...)
	s.changes = nil
}

func differs(next, old collection.Element, exists bool) bool {
	return !exists || !bytes.Equal(next.Value, old.Value)
}

// Range is a run of consecutive records.
type Range[R Record] struct {
	c        *collection.Collection
	from, to int
	decode   func(collection.Element) R
}

// between returns the elements whose names start with anything from low to high.
func between[R Record](s *Stream, low, high []byte, decode func(collection.Element) R) Range[R] {
	from := s.c.Search(func(e collection.Element) bool { return bytes.Compare(e.Name, low) >= 0 })
	return Range[R]{s.c, from, max(from, s.after(high)), decode}
}

// after returns the index of the first element beyond those whose names start with a prefix.
func (s *Stream) after(prefix []byte) int {
	return s.c.Search(func(e collection.Element) bool {
		return bytes.Compare(e.Name, prefix) > 0 && !bytes.HasPrefix(e.Name, prefix)
	})
}

func under[R Record](s *Stream, prefix []byte, decode func(collection.Element) R) Range[R] {
	return between(s, prefix, prefix, decode)
}

func betweenIDs[R Record](s *Stream, prefix []byte, low, high ID, decode func(collection.Element) R) Range[R] {
	return between(s, appendID(slices.Clone(prefix), low), appendID(prefix, high), decode)
}

// Len returns the number of records.
func (r Range[R]) Len() int { return r.to - r.from }

// At returns the record at an index below Len.
func (r Range[R]) At(index int) R { return r.decode(r.c.At(r.from + index)) }

// Head returns the first n records, or all if there are fewer.
func (r Range[R]) Head(n int64) Range[R] {
	r.to = r.from + int(min(n, int64(r.Len())))
	return r
}

// Tail returns the last n records, or all if there are fewer.
func (r Range[R]) Tail(n int64) Range[R] {
	r.from = r.to - int(min(n, int64(r.Len())))
	return r
}

// All yields the records in order.
func (r Range[R]) All() iter.Seq[R] { return r.records((*collection.Collection).Range) }

// Backward yields the records in reverse order.
func (r Range[R]) Backward() iter.Seq[R] { return r.records((*collection.Collection).Backward) }

func (r Range[R]) records(elements func(c *collection.Collection, from, to int) iter.Seq[collection.Element]) iter.Seq[R] {
	return func(yield func(R) bool) {
		if r.Len() == 0 {
			return
		}
		for e := range elements(r.c, r.from, r.to) {
			if !yield(r.decode(e)) {
				return
			}
		}
	}
}

func (r Range[R]) remove() {
	if r.Len() > 0 {
		r.c.Splice(r.from, r.to)
	}
}

// Entries returns the entries from low to high, inclusive.
func (s *Stream) Entries(low, high ID) Range[Entry] {
	return betweenIDs(s, prefix(kindEntry), low, high, decodeEntry)
}

// AllEntries returns all entries.
func (s *Stream) AllEntries() Range[Entry] { return under(s, prefix(kindEntry), decodeEntry) }

// After returns the entries whose IDs are greater than id.
func (s *Stream) After(id ID) Range[Entry] {
	if next, ok := id.Next(); ok {
		return s.Entries(next, MaxID)
	}
	return Range[Entry]{}
}

// Entry looks up an entry.
func (s *Stream) Entry(id ID) (Entry, bool) {
	e, ok := s.find(entryName(id))
	return Entry{id, e.Value}, ok
}

// Add immediately appends an entry, whose ID must be greater than LastID.
func (s *Stream) Add(e Entry) {
	s.c.Put(collection.Always, e.Element())
	s.LastID = e.ID
	s.EntriesAdded = Increment(s.EntriesAdded)
}

// Delete immediately removes entries, and returns how many existed.
func (s *Stream) Delete(ids []ID) int {
	var names [][]byte
	for _, id := range ids {
		if _, ok := s.Entry(id); !ok {
			continue
		}
		names = append(names, entryName(id))
		if s.MaxDeletedID.Less(id) {
			s.MaxDeletedID = id
		}
	}
	return s.c.Delete(names...)
}

// Trim immediately removes the oldest n entries.
func (s *Stream) Trim(n int) { s.AllEntries().Head(int64(n)).remove() }

// Increment adds one to a counter, which clients can set to any value, unless that would overflow.
func Increment(n int64) int64 { return max(n, n+1) }
