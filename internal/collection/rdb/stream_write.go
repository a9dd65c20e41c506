package rdb

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/collection/stream"
)

// Redis's default limits for a stream node.
const (
	nodeEntries = 100
	nodeBytes   = 4096
)

// streamEncoder encodes entries as they come, and groups at the end.
type streamEncoder struct {
	progress stream.Progress
	groups   map[string]*groupEncoder
	nodes    uint64

	// The node in progress.
	master  stream.ID
	fields  [][]byte // of its first entry, with their values
	entries listpackWriter
	count   int
}

type groupEncoder struct {
	stream.Group
	pending   encodedList
	consumers map[string]*consumerEncoder
}

type consumerEncoder struct {
	seenAt  int64
	pending encodedList
}

// encodedList is a series of items that is written after their count.
type encodedList struct {
	items []byte
	count uint64
}

func (l *encodedList) append(dst []byte) []byte {
	return append(appendLength(dst, l.count), l.items...)
}

func appendID(dst []byte, id stream.ID) []byte {
	return appendLength(appendLength(dst, id.Millis), id.Seq)
}

func appendRawID(dst []byte, id stream.ID) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(dst, id.Millis), id.Seq)
}

func appendMillis(dst []byte, at int64) []byte {
	return binary.LittleEndian.AppendUint64(dst, uint64(at))
}

// add takes the next element in stored order, and appends any node that it completes.
func (s *streamEncoder) add(dst []byte, e collection.Element) ([]byte, error) {
	switch r := stream.Decode(e).(type) {
	case stream.Meta:
		s.progress.Meta = r
	case stream.Entry:
		s.entry(r)
		if s.count == nodeEntries || len(s.entries.entries) >= nodeBytes {
			dst = s.appendNode(dst)
		}
	case stream.Group:
		if s.groups == nil {
			s.groups = map[string]*groupEncoder{}
		}
		s.groups[string(r.Name)] = &groupEncoder{Group: r, consumers: map[string]*consumerEncoder{}}
	case stream.Consumer:
		g := s.groups[string(r.Group)]
		if g == nil {
			return dst, fmt.Errorf("%w: the group of consumer %.64q is missing", collection.ErrInvalid, r.Name)
		}
		g.consumers[string(r.Name)] = &consumerEncoder{seenAt: r.SeenAt}
	case stream.Pending:
		g := s.groups[string(r.Group)]
		if g == nil || g.consumers[string(r.Consumer)] == nil {
			return dst, fmt.Errorf("%w: the consumer of pending entry %s is missing", collection.ErrInvalid, r.ID)
		}
		all := &g.pending
		own := &g.consumers[string(r.Consumer)].pending
		*all = encodedList{appendLength(appendMillis(appendRawID(all.items, r.ID), r.DeliveredAt), uint64(r.Deliveries)), all.count + 1}
		*own = encodedList{appendRawID(own.items, r.ID), own.count + 1}
	case stream.Owner: // only an index
	default:
		return dst, fmt.Errorf("%w: a stream has an element of an unknown kind", collection.ErrInvalid)
	}
	return dst, nil
}

func (s *streamEncoder) entry(e stream.Entry) {
	fields := e.Fields()
	s.progress.Length++
	if s.progress.Length == 1 {
		s.progress.FirstID = e.ID
	}
	s.count++
	if s.count == 1 { // The first entry is the node's master.
		s.master = e.ID
		s.fields = fields
	}
	same := len(fields) == len(s.fields)
	for i := 0; same && i < len(fields); i += 2 {
		same = bytes.Equal(fields[i], s.fields[i])
	}
	w := &s.entries
	before := w.count
	if same {
		w.int(flagSameFields)
	} else {
		w.int(0)
	}
	w.int(int64(e.ID.Millis - s.master.Millis))
	w.int(int64(e.ID.Seq - s.master.Seq))
	if !same {
		w.int(int64(len(fields) / 2))
	}
	for i, field := range fields {
		if !same || i%2 == 1 {
			w.string(field)
		}
	}
	w.int(int64(w.count - before))
}

func (s *streamEncoder) appendNode(dst []byte) []byte {
	var head listpackWriter
	head.int(int64(s.count))
	head.int(0)
	head.int(int64(len(s.fields) / 2))
	for i := 0; i < len(s.fields); i += 2 {
		head.string(s.fields[i])
	}
	head.int(0)
	dst = appendListpack(appendRawID(appendLength(dst, idSize), s.master), &head, &s.entries)
	s.entries = listpackWriter{entries: s.entries.entries[:0]}
	s.count = 0
	s.nodes++
	return dst
}

// finish appends the rest of the stream.
func (s *streamEncoder) finish(dst []byte) []byte {
	if s.count > 0 {
		dst = s.appendNode(dst)
	}
	p := &s.progress
	dst = appendID(appendID(appendID(appendLength(dst, uint64(p.Length)), p.LastID), p.FirstID), p.MaxDeletedID)
	dst = appendLength(appendLength(dst, uint64(p.EntriesAdded)), uint64(len(s.groups)))
	for _, name := range slices.Sorted(maps.Keys(s.groups)) {
		g := s.groups[name]
		dst = appendLength(appendID(appendString(dst, g.Name), g.LastID), uint64(g.EntriesRead))
		dst = appendLength(g.pending.append(dst), uint64(len(g.consumers)))
		for _, name := range slices.Sorted(maps.Keys(g.consumers)) {
			c := g.consumers[name]
			dst = c.pending.append(appendMillis(appendString(dst, []byte(name)), c.seenAt))
		}
	}
	return dst
}
