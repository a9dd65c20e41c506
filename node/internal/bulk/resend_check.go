package bulk

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/kv"
)

// A linearizable read of its key decides what becomes of a record with an unknown outcome:
//
//   - If the key has got the record's value since the attempt, the record is stored.
//   - A record that skips existing keys is sent again if its key is missing. A new tombstone does not prevent that,
//     because ending the promise of a failed coordinator leaves one too.
//   - A record that overwrites is sent again only if its key is unchanged. Otherwise it might take effect twice, and undo
//     a write that has followed it.

// valuesPerRead limits how many values are in memory for the comparison.
const valuesPerRead = 64

// checkUnknown closes the records with an unknown outcome that must not be sent again. It reports whether it could
// read all their keys.
func (r *resend) checkUnknown() bool {
	records := slices.DeleteFunc(r.open(), func(record *failedRecord) bool { return !record.unknown })
	found, ok := r.read(records, false)
	if !ok {
		return false
	}
	var changed []*failedRecord
	for i, record := range records {
		op := r.opOf(record)
		version := found[i].Entry.Version
		exists := found[i].Err == nil
		switch {
		case exists && version == op.Version:
			r.close(record, nil)
		case version.Time > record.since:
			changed = append(changed, record)
		case exists && !overwrites(op):
			r.close(record, kv.ErrPrecondition)
		}
	}
	return r.compareValues(changed)
}

// compareValues decides the records whose keys have changed since their attempt. It reports whether it could read them all.
func (r *resend) compareValues(records []*failedRecord) bool {
	slices.Reverse(records)
	replaced := map[string]bool{} // A later record has overwritten these keys.
	for chunk := range slices.Chunk(records, valuesPerRead) {
		found, ok := r.read(chunk, true)
		if !ok {
			return false
		}
		for i, record := range chunk {
			op := r.opOf(record)
			switch {
			case replaced[string(op.Key)]:
				r.close(record, nil)
			case holdsRecord(&found[i], op):
				r.close(record, nil)
				replaced[string(op.Key)] = overwrites(op)
			case overwrites(op):
				cause := r.batch.results[record.index].Err
				r.close(record, fmt.Errorf("not sent again, because another write has changed the key: %w", cause))
			case found[i].Err == nil:
				r.close(record, kv.ErrPrecondition)
			}
		}
	}
	return true
}

// holdsRecord reports whether a read has found the entry of op, which may have expired since.
func holdsRecord(found *kv.Result, op *kv.Op) bool {
	e := &found.Entry
	if found.Err != nil {
		return op.Expires != 0 && e.Expires == op.Expires
	}
	return e.Expires == op.Expires && e.ContentType == op.ContentType && bytes.Equal(e.Value, op.Value)
}

// read reads the keys of records, and reports whether all were found or are missing.
func (r *resend) read(records []*failedRecord, withValues bool) (found []kv.Result, ok bool) {
	reads := make([]kv.Op, len(records))
	for i, record := range records {
		op := r.opOf(record)
		reads[i] = opkind.NewRead(op.Key, withValues)
		if overwrites(op) { // A write counts as a change even if it has expired or was purged.
			reads[i].If = &kv.Condition{Tombstones: true, Since: kv.Version{Time: record.since}.Wall().UnixMilli()}
		}
	}
	ctx, cancel := context.WithTimeout(r.load.ctx, r.load.loader.self.Timeout)
	defer cancel()
	found = r.load.loader.writer.DoAll(ctx, reads)
	hasFailed := func(result kv.Result) bool { return result.Err != nil && !errors.Is(result.Err, kv.ErrNotFound) }
	return found, !slices.ContainsFunc(found, hasFailed)
}

// close gives a record its final result.
func (r *resend) close(record *failedRecord, err error) {
	record.closed = true
	r.batch.results[record.index].Err = err
	if err == nil {
		r.load.loader.writer.NotifyStored(r.opOf(record))
	}
}
