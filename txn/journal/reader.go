package journal

import (
	"context"
	"encoding/binary"
	"slices"

	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn/format"
	"github.com/thunderdb/thunderdb/txn/storage"
)

// Reader reads the items of a journal, a few segments at a time. The log ends at a missing segment.
type Reader struct {
	// Whole is the seq of the last record that was decoded to its end.
	Whole uint64
	// Bytes is how much was read.
	Bytes int

	store *storage.Store
	// segments has the keys of the segments that are yet to be read. The tail follows them.
	segments [][]byte
	tail     []byte
	// buffer is read, but not decoded.
	buffer []byte
	// seq is that of the current record, and left is how many of its bytes are not decoded.
	seq  uint64
	left int
}

// NewReader returns a reader at the start of the journal.
func (j *Journal) NewReader() *Reader {
	return &Reader{store: j.store, segments: j.segmentKeys(), tail: j.Tail}
}

func (j *Journal) segmentKeys() [][]byte {
	var keys [][]byte
	for _, s := range j.Spans {
		for i := range s.Count {
			keys = append(keys, s.Key(i))
		}
	}
	return keys
}

// Complete reports whether the stores have all segments.
func (j *Journal) Complete(ctx context.Context) (bool, error) {
	complete := true
	for keys := range slices.Chunk(j.segmentKeys(), segmentsAtOnce) {
		ops := make([]kv.Op, len(keys))
		for i, key := range keys {
			ops[i] = opkind.NewRead(key, false)
		}
		for _, result := range j.store.DoAll(ctx, ops) {
			if err := storage.ReadError(&result); err != nil {
				return false, err
			}
			if result.Err != nil {
				complete = false
			}
		}
	}
	return complete, nil
}

// Next returns the next items, which stay valid, or none at the end of the log. It returns format.ErrMalformed
// if the log ends within a record.
func (r *Reader) Next(ctx context.Context) ([]format.Item, error) {
	for {
		more, err := r.fill(ctx)
		switch {
		case err != nil:
			return nil, err
		case !more && len(r.buffer)+r.left > 0:
			return nil, format.ErrMalformed
		case !more:
			return nil, nil
		}
		if items := r.decode(); len(items) > 0 {
			return items, nil
		}
	}
}

// fill reads more of the log, and reports whether there was any.
func (r *Reader) fill(ctx context.Context) (more bool, err error) {
	ops := make([]kv.Op, min(len(r.segments), segmentsAtOnce))
	for i := range ops {
		ops[i] = storage.GetOp(r.segments[i])
	}
	r.segments = r.segments[len(ops):]
	before := len(r.buffer)
	for _, result := range r.store.DoAll(ctx, ops) {
		if err := storage.ReadError(&result); err != nil {
			return false, err
		}
		if result.Err != nil {
			r.segments = nil
			r.tail = nil
			break
		}
		r.buffer = append(r.buffer, result.Entry.Value...)
	}
	if len(r.segments) == 0 {
		r.buffer = append(r.buffer, r.tail...)
		r.tail = nil
	}
	r.Bytes += len(r.buffer) - before
	return len(r.buffer) > before, nil
}

// decode consumes the whole items in the buffer.
func (r *Reader) decode() []format.Item {
	var items []format.Item
	for r.startRecord() {
		available := min(r.left, len(r.buffer))
		d := format.Decode(r.buffer[:available])
		it := d.Item(r.seq)
		if d.Err() != nil {
			break
		}
		items = append(items, it)
		size := available - d.Len()
		r.buffer = r.buffer[size:]
		r.left -= size
		if r.left == 0 {
			r.Whole = r.seq
		}
	}
	return items
}

// startRecord decodes the header of a record if one is due, and reports whether items follow.
func (r *Reader) startRecord() bool {
	if r.left > 0 {
		return true
	}
	seq, n := binary.Uvarint(r.buffer)
	size, m := binary.Uvarint(r.buffer[max(n, 0):])
	if n > 0 && m > 0 {
		r.seq = seq
		r.left = max(0, int(size))
		r.buffer = r.buffer[n+m:]
	}
	return r.left > 0
}
