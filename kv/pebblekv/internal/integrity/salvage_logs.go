package integrity

import (
	"bytes"
	"errors"
	"io"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/batchrepr"
)

// logBlock is the unit in which a log is framed. Reading can resume at each multiple of it.
const logBlock = 32 << 10

// logged is the writes of all logs, sorted by key. It is also a cursor.
type logged []write

func (l *logged) peek() *write {
	if len(*l) == 0 {
		return nil
	}
	return &(*l)[0]
}

func (l *logged) err() error { return nil }

func (l *logged) next() { *l = (*l)[1:] }

// in returns the writes to a span.
func (l *logged) in(span pebble.KeyRange) *logged {
	byKey := func(w write, key []byte) int { return bytes.Compare(w.key, key) }
	start, _ := slices.BinarySearchFunc(*l, span.Start, byKey)
	end, _ := slices.BinarySearchFunc(*l, span.End, byKey)
	return new((*l)[start:end])
}

// readLogs returns the writes from the start of the first span to the end of the last, and all range deletions.
func (f SalvageFiles) readLogs(spans []pebble.KeyRange) (*logged, rangeDeletions, error) {
	var all logged
	var deletions rangeDeletions
	if len(spans) == 0 {
		return &all, nil, nil
	}
	start := spans[0].Start
	end := spans[len(spans)-1].End
	keep := func(w write) {
		if w.kind == pebble.InternalKeyKindRangeDelete {
			keys := pebble.KeyRange{Start: bytes.Clone(w.key), End: bytes.Clone(w.value)}
			deletions = append(deletions, rangeDeletion{KeyRange: keys, seq: w.seq})
			return
		}
		if bytes.Compare(start, w.key) <= 0 && bytes.Compare(w.key, end) < 0 {
			w.key = bytes.Clone(w.key) // Otherwise it would keep its whole batch in memory.
			w.value = bytes.Clone(w.value)
			all = append(all, w)
		}
	}
	for _, name := range f.Logs {
		if err := f.readLog(name, keep); err != nil {
			return nil, nil, err
		}
	}
	slices.SortFunc(all, func(a, b write) int { return bytes.Compare(a.key, b.key) })
	return &all, deletions, nil
}

// readLog visits the writes of the intact batches in a log.
func (f SalvageFiles) readLog(base string, visit func(write)) error {
	name, _ := ParseFileName(base)
	file, err := f.FS.Open(f.FS.PathJoin(f.Dir, base))
	if err != nil {
		return unlessDamage(err)
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return unlessDamage(err)
	}
	for offset := int64(0); offset < info.Size(); {
		records := newLogReader(io.NewSectionReader(file, offset, info.Size()-offset), name.Number)
		var intact int64
		for {
			batch, err := nextRecord(records)
			if errors.Is(err, io.EOF) {
				return nil
			}
			if IsDamage(err) {
				break
			}
			if err != nil {
				return err
			}
			visitBatch(batch, visit)
			intact = records.Offset()
		}
		offset += (intact/logBlock + 1) * logBlock
	}
	return nil
}

func visitBatch(batch []byte, visit func(write)) {
	header, ok := batchrepr.ReadHeader(batch)
	if !ok {
		return
	}
	seq := header.SeqNum
	for operations := batchrepr.Read(batch); ; {
		kind, key, value, ok, err := operations.Next()
		if !ok || err != nil {
			return
		}
		if kind != pebble.InternalKeyKindLogData { // That has no sequence number.
			visit(write{key: key, value: value, seq: seq, kind: kind})
			seq++
		}
	}
}
