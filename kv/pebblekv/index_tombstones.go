package pebblekv

import (
	"context"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/kv"
)

// tombstoneBatch is how many records of the list are read before their entries, so that those can be prefetched.
const tombstoneBatch = 32

// ScanTombstones implements [derived.Index].
func (x indexes) ScanTombstones(ctx context.Context, partition int, cursor []byte, before int64, visit func(*kv.Entry) bool) ([]byte, error) {
	if err := x.cfg.checkPartition(partition); err != nil {
		return nil, err
	}
	start := tombstoneList.appendStart(nil, partition)
	scan := tombstoneScan{
		scanCursor: scanCursor{partition: partition, next: slices.Concat(start, cursor), upper: appendTime(start, max(0, before))},
		visit:      visit,
	}
	err := x.readBesideClaims(ctx, func(e *engine) error {
		for scan.more() {
			if err := scan.advance(ctx, e); err != nil {
				return err
			}
		}
		return nil
	})
	return scan.declined, err
}

// tombstoneScan is a scan of a partition's list of tombstones. It stays valid if the store is reopened.
type tombstoneScan struct {
	scanCursor
	visit    func(*kv.Entry) bool
	declined []byte // the cursor of the entry for which visit returned false, or nil
}

// advance continues the scan until it is done or its view of the index is older than scanAge.
func (s *tombstoneScan) advance(ctx context.Context, e *engine) error {
	it, _, err := e.viewIndex(ctx, s.partition, pebble.KeyRange{Start: s.next, End: s.upper})
	if err != nil {
		return err
	}
	defer e.meter.prompt.finish(it)
	taken := time.Now()
	for ok := it.First(); ok; {
		var records [][]byte
		for ; ok && len(records) < tombstoneBatch; ok = it.Next() {
			records = append(records, slices.Clone(it.Key()))
		}
		if err := s.visitRecords(ctx, e, records); err != nil || s.done {
			return err
		}
		if err := ctx.Err(); err != nil || time.Since(taken) > scanAge {
			return err
		}
	}
	if err := it.Error(); err != nil {
		return e.indexError(err)
	}
	if err := e.trusted(); err != nil {
		return err
	}
	s.done = true
	return nil
}

// visitRecords visits the tombstones that some records of the list name, unless they have been replaced.
func (s *tombstoneScan) visitRecords(ctx context.Context, e *engine, records [][]byte) error {
	keys := make([][]byte, len(records))
	for i, record := range records {
		if len(record) < listHeader+timeSize {
			return e.indexError(errBadIndexRecord)
		}
		keys[i] = record[listHeader+timeSize:]
	}
	e.prefetchKeys(ctx, keys, derived.LookUpVersion, backgroundReads)
	var stored []byte
	for i, record := range records {
		position := record[listHeader:]
		stored = appendEntryKey(stored[:0], s.partition, keys[i])
		err := e.withHead(ctx, s.partition, stored, func(entry *kv.Entry) {
			current := entry.Deleted && derived.DeadSince(entry) == parseTime(position)
			if current && !s.visit(entry) {
				s.declined = position
				s.done = true
			}
		})
		if err != nil || s.done {
			return err
		}
		s.movePast(record)
	}
	return nil
}

// withHead calls use with the entry under a Pebble key, if there is one. It tries the cache first, so the value
// may be missing.
func (e *engine) withHead(ctx context.Context, partition int, stored []byte, use func(*kv.Entry)) error {
	entry, found := e.getCached(stored[entryHeader:], nil, false)
	if !found {
		return e.withEntry(ctx, partition, stored, use)
	}
	use(&entry)
	return nil
}
