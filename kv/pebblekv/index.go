package pebblekv

import (
	"encoding/binary"
	"errors"

	"github.com/cockroachdb/pebble/v2"

	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/kv"
)

// The change index finds recently written entries, tombstones, and volatile entries (those that have an expiry
// or are claimed by a transaction); see derived.Index. It groups changes into time intervals called periods.
// Its floor is the time from which it has all changes. Its Pebble keys are:
//
//	7                         the floor
//	7 start                   the limit of a period; see index_periods.go
//	8 start partition key     a change; its value is at least the version's time minus start
//	9 partition 0 dead key    a tombstone
//	9 partition 1 key         a volatile entry
//
// Times are Unix milliseconds. The rules are:
//
//  1. An entry's index records are written under its key's lock, either in the entry's own batch or by a
//     rebuild (index_build.go). A partition is fully indexed once its summary is built.
//  2. Changes are ordered by the time of their version, so it does not matter when an entry arrives.
//  3. Each entry whose version is at or above the floor has a change record. Before a record is skipped or a
//     period is dropped, a higher floor is written to the log. The clock only decides when that happens.
//  4. A record may outlive its entry, so readers look up the entry. That saves a deletion for each overwrite.
//  5. The time in a change record is rounded up, so that the record also serves the key's next versions.
const (
	prefixPeriods = 7
	prefixChanges = 8
	prefixLists   = 9

	// changeResolution is the granularity of the times in change records, in milliseconds: about 33 s (rule 5).
	changeResolution = 1 << 15

	timeSize   = 8
	listHeader = 1 + partitionSize + 1
)

// entryList identifies one of a partition's two lists of entries that are indexed regardless of their age.
type entryList byte

const (
	tombstoneList entryList = iota
	volatileList
)

var (
	entryLists = [...]entryList{tombstoneList, volatileList}
	floorKey   = []byte{prefixPeriods}
	indexSpan  = pebble.KeyRange{Start: []byte{prefixPeriods}, End: []byte{prefixLists + 1}}

	errBadIndexRecord = errors.New("malformed record in the change index")
)

// millisOf returns the wall-clock part of a version's time.
func millisOf(reading uint64) int64 { return int64(reading / kv.Reading(1)) }

func appendTime(dst []byte, millis int64) []byte {
	return binary.BigEndian.AppendUint64(dst, uint64(millis))
}

func parseTime(data []byte) int64 { return int64(binary.BigEndian.Uint64(data)) }

func periodKey(start int64) []byte { return appendTime([]byte{prefixPeriods}, start) }

// appendChangeKey appends the key of a change in the period that begins at start.
func appendChangeKey(dst []byte, start int64, partition int, key []byte) []byte {
	dst = append(dst, prefixChanges)
	dst = appendTime(dst, start)
	dst = binary.BigEndian.AppendUint32(dst, uint32(partition))
	return append(dst, key...)
}

// has reports whether an entry, which may be nil, belongs in the list.
func (l entryList) has(e *kv.Entry) bool {
	if l == tombstoneList {
		return e != nil && e.Deleted
	}
	return e != nil && derived.Volatile(e)
}

// appendStart appends the prefix of all records of a partition's list.
func (l entryList) appendStart(dst []byte, partition int) []byte {
	dst = append(dst, prefixLists)
	dst = binary.BigEndian.AppendUint32(dst, uint32(partition))
	return append(dst, byte(l))
}

func (l entryList) span(partition int) pebble.KeyRange {
	return pebble.KeyRange{Start: l.appendStart(nil, partition), End: (l + 1).appendStart(nil, partition)}
}

// appendRecord appends the Pebble key under which e appears in the list.
func (l entryList) appendRecord(dst []byte, partition int, e *kv.Entry) []byte {
	dst = l.appendStart(dst, partition)
	if l == tombstoneList {
		dst = appendTime(dst, derived.DeadSince(e))
	}
	return append(dst, e.Key...)
}

// stageIndex adds the change index updates for replacing old with now to the batch. Either may be nil.
func (w *work) stageIndex(partition int, old *head, now *kv.Entry) error {
	var was *kv.Entry
	if old != nil {
		was = &old.Entry
	}
	for _, list := range entryLists {
		if err := w.stageListed(list, partition, was, now); err != nil {
			return err
		}
	}
	if now == nil {
		return nil
	}
	millis := millisOf(now.Version.Time)
	p, err := w.periods.periodOf(millis)
	if p == nil {
		return err
	}
	if was != nil && w.periods.sharesRecord(p, millisOf(was.Version.Time), millis) {
		return nil
	}
	w.record = appendChangeKey(w.record[:0], p.start, partition, now.Key)
	keySize := len(w.record)
	w.record = binary.AppendUvarint(w.record, uint64(recordedTime(millis)-p.start))
	p.written.Add(int64(len(w.record)))
	return w.changed.Set(w.record[:keySize], w.record[keySize:], nil)
}

// recordedTime rounds a version's time up to the last millisecond that its change record covers.
func recordedTime(millis int64) int64 {
	return roundDown(millis, changeResolution) + changeResolution - 1
}

// sharesRecord reports whether the change record for a key's version at time earlier also covers its new
// version at time next, so that no record has to be written. p is the period that contains next.
func (t *periodTable) sharesRecord(p *period, earlier, next int64) bool {
	if earlier == next {
		return true
	}
	hasRecord := earlier >= max(p.start, t.current.Load().floor) && earlier < next
	return hasRecord && p.rounded && recordedTime(earlier) >= next
}

func (w *work) stageListed(list entryList, partition int, was, now *kv.Entry) error {
	leaves := list.has(was)
	enters := list.has(now)
	if leaves && enters && list == volatileList { // The record would be the same.
		return nil
	}
	if leaves {
		w.record = list.appendRecord(w.record[:0], partition, was)
		if err := w.listed.Delete(w.record, nil); err != nil {
			return err
		}
	}
	if !enters {
		return nil
	}
	w.record = list.appendRecord(w.record[:0], partition, now)
	return w.listed.Set(w.record, nil, nil)
}

// dropIndexes deletes a partition's lists of tombstones and volatile entries, as part of the batch that removes
// all its entries. Its change records remain until their periods are dropped. All keys must be locked.
func (w *work) dropIndexes(partition int) error {
	lists := pebble.KeyRange{Start: tombstoneList.span(partition).Start, End: volatileList.span(partition).End}
	if w.isEmpty(lists) { // Range deletions slow down reads until they are compacted.
		return nil
	}
	return w.batch.DeleteRange(lists.Start, lists.End, nil)
}
