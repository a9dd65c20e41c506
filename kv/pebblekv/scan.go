package pebblekv

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/thunderdb/thunderdb/kv"
)

const (
	// scanAge is how long a scan uses one iterator before it opens a new one. An open iterator keeps obsolete
	// SSTables from being deleted.
	scanAge = time.Second
	// scanCheck is the number of entries between checks of the clock and the context.
	scanCheck = 32
)

// Scan implements [kv.Scanner]. Unlike [Store.Get], it may return entries that are written but not yet durable.
// If ctx is done during the scan, it returns ctx's error.
func (s *Store) Scan(ctx context.Context, partition int, from []byte, visit func(*kv.Entry) bool) error {
	return s.ScanRange(ctx, partition, from, nil, visit)
}

var _ kv.RangeScanner = (*Store)(nil)

// ScanRange implements [kv.RangeScanner].
func (s *Store) ScanRange(ctx context.Context, partition int, from, end []byte, visit func(*kv.Entry) bool) error {
	if err := s.cfg.checkPartition(partition); err != nil {
		return err
	}
	cursor := newScanCursor(partition, from, end)
	return s.readBesideClaims(ctx, func(e *engine) error {
		claims := e.claims.inRange(partition, cursor.next[entryHeader:], end)
		return mergeClaims(claims, visit, func(visit func(*kv.Entry) bool) error {
			for cursor.more() {
				if err := e.scanSome(ctx, &cursor, visit); err != nil {
					return err
				}
			}
			return nil
		})
	})
}

func (c *config) checkPartition(partition int) error {
	if partition < 0 || partition >= c.partitions {
		return fmt.Errorf("scan: no partition %d among %d", partition, c.partitions)
	}
	return nil
}

// scanCursor is the range of Pebble's keys that a scan has yet to visit. It stays valid if the store is reopened.
type scanCursor struct {
	partition   int
	next, upper []byte
	done        bool
}

// newScanCursor returns the cursor of a range of a partition's entries. An empty end means the end of the partition.
func newScanCursor(partition int, from, end []byte) scanCursor {
	cursor := scanCursor{partition: partition, next: appendEntryKey(nil, partition, from), upper: partitionEnd(partition)}
	if len(end) > 0 {
		cursor.upper = appendEntryKey(cursor.upper[:0], partition, end)
	}
	return cursor
}

func (c *scanCursor) more() bool { return !c.done && kv.Before(c.next, c.upper) }

// movePast sets the cursor to the smallest key above key.
func (c *scanCursor) movePast(key []byte) {
	c.next = append(c.next[:0], key...)
	c.next = append(c.next, 0)
}

// scanSome visits entries and advances the cursor, until the scan is done or its view is older than scanAge.
func (e *engine) scanSome(ctx context.Context, cursor *scanCursor, visit func(*kv.Entry) bool) error {
	it, err := e.db.NewIter(&pebble.IterOptions{LowerBound: cursor.next, UpperBound: cursor.upper}) // NewIter copies the bounds.
	if err != nil {
		return e.mapError("scan", err)
	}
	defer e.meter.prompt.finish(it)
	// A damaged partition is closed before its entries are removed. If it is still open here, the iterator
	// therefore sees all of them.
	if err := e.gate.Check(ctx, cursor.partition); err != nil {
		return err
	}
	taken := time.Now()
	n := 0
	var entry kv.Entry // This escapes to the heap, so it is declared outside the loop.
	for ok := it.First(); ok; ok = it.Next() {
		n++
		if n%scanCheck == 0 {
			if err := ctx.Err(); err != nil {
				return err
			}
			if time.Since(taken) > scanAge {
				return nil
			}
		}
		if entry, err = e.scanned(it); err != nil {
			return err
		}
		cursor.movePast(it.Key())
		if !visit(&entry) {
			cursor.done = true
			return nil
		}
	}
	if err := it.Error(); err != nil {
		return e.mapError("scan", err)
	}
	if err := cmp.Or(ctx.Err(), e.trusted()); err != nil {
		return err
	}
	cursor.done = true
	return nil
}

// scanned decodes the entry at the iterator's position.
func (e *engine) scanned(it *pebble.Iterator) (kv.Entry, error) {
	data, err := it.ValueAndErr()
	if err != nil {
		return kv.Entry{}, e.mapError("scan", err)
	}
	entry, err := kv.ParseEntry(data)
	if err != nil {
		return kv.Entry{}, e.corrupt(err)
	}
	entry.Key = it.Key()[entryHeader:]
	return entry, e.trusted()
}
