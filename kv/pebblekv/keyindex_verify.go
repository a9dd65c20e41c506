package pebblekv

import (
	"bytes"
	"cmp"
	"context"
	"errors"

	"github.com/cockroachdb/pebble/v2"

	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
)

// Listings trust the key index, so the verification of summaries also compares it with the entries:
//
//  1. Each entry that it reads must have a record, which is blank or has the entry's head. Blank ones are refilled.
//  2. After each pass, no partition may have more records than entries. That finds the records without an entry.
//
// A partition that fails is marked for pruning. No head is trusted until that has corrected its records.

// recordCheckBytes is what the lookup of one record counts toward the verification's read rate. Most are cached.
const recordCheckBytes = 512

// recordCheck compares the entries of one partition with their records (rule 1).
type recordCheck struct {
	engine *engine
	from   pebble.Reader // the snapshot that has the entries
	wrong  bool          // A record is missing, or has another head.
	blank  []kv.Entry    // the keys to refill, with only Key set
	buffer []byte
}

// compare checks the record of an entry.
func (c *recordCheck) compare(entry *kv.Entry) error {
	if !hasKeyRecord(entry.Key) {
		return nil
	}
	c.buffer = appendKeyRecord(c.buffer[:0], entry.Key)
	data, closer, err := c.from.Get(c.buffer)
	if errors.Is(err, pebble.ErrNotFound) {
		c.wrong = true
		return nil
	}
	if err != nil {
		return err
	}
	defer closer.Close()
	if !hasHead(data, c.engine.epoch) {
		c.blank = append(c.blank, kv.Entry{Key: bytes.Clone(entry.Key)})
		return nil
	}
	c.buffer = appendRecordedHead(c.buffer[:0], c.engine.epoch, entry, len(entry.Value))
	if !bytes.Equal(data, c.buffer) {
		c.wrong = true
	}
	return nil
}

// refillBlanks refills the blank records that were found since its last call.
func (c *recordCheck) refillBlanks() error {
	if len(c.blank) == 0 {
		return nil
	}
	keys := c.blank
	c.blank = nil
	return c.engine.refill(keys)
}

// foundMismatch reports whether a record of the partition was wrong. An index that was omitted or discarded meanwhile
// has also left the snapshot, which is no mismatch.
func (c *recordCheck) foundMismatch(partition int) bool {
	return c.wrong && !c.engine.omitsKeyIndex() && c.engine.sums.Built(partition)
}

// reportKeyIndexMismatch logs that the records of partitions are wrong, and has them corrected.
func (e *engine) reportKeyIndexMismatch(partitions []int) error {
	e.log.Warn("the key index of the store did not match its entries, and is being corrected", "dir", e.dir, "partitions", partitions)
	return e.distrustHeads(partitions)
}

// verifyRecordCounts applies rule 2. It does nothing while the index is incomplete, or awaits pruning.
func (e *engine) verifyRecordCounts(ctx context.Context) error {
	snapshot, held := e.snapshotKeyIndex()
	if snapshot == nil {
		return nil
	}
	defer snapshot.Close()
	records, err := e.recordsByPartition(ctx, snapshot)
	if err != nil {
		return err
	}
	var wrong []int
	for partition := range held {
		var indexed int64
		err := resting(ctx, func() (err error) {
			indexed, err = e.countIndexed(snapshot, partition, &held[partition])
			return err
		})
		if err := cmp.Or(err, ctx.Err()); err != nil {
			return err
		}
		if records[partition] > indexed {
			wrong = append(wrong, partition)
		}
	}
	if len(wrong) == 0 {
		return nil
	}
	return e.reportKeyIndexMismatch(wrong)
}

// snapshotKeyIndex returns a snapshot together with the summaries of its partitions. It returns nil unless the key index
// should have exactly one record for each entry.
func (e *engine) snapshotKeyIndex() (*pebble.Snapshot, []derived.Summary) {
	held := make([]derived.Summary, e.partitions)
	defer e.lockAll()()
	if !e.keyIndexIsUsable() || e.markers.arePending() {
		return nil, nil
	}
	for partition := range held {
		held[partition], _ = e.sums.Summary(partition) // All are built.
	}
	return e.db.NewSnapshot(), held
}

// recordsByPartition returns the number of records of each partition. It pauses after each step for as long as the step took.
func (e *engine) recordsByPartition(ctx context.Context, from pebble.Reader) ([]int64, error) {
	records := make([]int64, e.partitions)
	count := func(record []byte) { records[kv.Partition(record[1:], e.partitions)]++ }
	for rest := keyIndexSpan; rest.Start != nil; {
		err := resting(ctx, func() (err error) {
			rest.Start, err = e.visitRecords(from, rest, count)
			return err
		})
		if err := cmp.Or(err, ctx.Err()); err != nil {
			return nil, err
		}
	}
	return records, nil
}

// countIndexed returns how many entries of a partition are not internal. held is the partition's summary.
func (e *engine) countIndexed(from pebble.Reader, partition int, held *derived.Summary) (int64, error) {
	if held.Tombstones() == 0 {
		return held.Entries - held.Databases[namespace.Internal].Keys, nil
	}
	// A summary does not say how many of the tombstones are internal.
	indexed := held.Entries
	rest := pebble.KeyRange{
		Start: appendEntryKey(nil, partition, internalKeys.Start),
		End:   appendEntryKey(nil, partition, internalKeys.End),
	}
	for rest.Start != nil {
		var err error
		rest.Start, err = e.visitRecords(from, rest, func([]byte) { indexed-- })
		if err != nil {
			return 0, err
		}
	}
	return indexed, nil
}
