package pebblekv

import (
	"bytes"

	"github.com/cockroachdb/pebble/v2"
)

// The estimate of the key index reads whole partitions, which are random samples of the keys, until it has seen
// sampledKeys keys or sampledBytes bytes.
const (
	sampledKeys  = 8192
	sampledBytes = 32 << 20
)

// keyIndexBound returns about the most space that a complete key index can take, without reading any entry. That is
// the space of the entries, which contain the same keys.
func (e *engine) keyIndexBound() int64 {
	inTables, _ := e.db.EstimateDiskUsage(entryKeys.Start, entryKeys.End) // The rebuild reports unreadable tables.
	return int64(inTables + e.db.Metrics().WAL.Size)
}

// estimateKeyIndex returns about how much space a complete key index takes. It tends to be too high, because the keys
// of a sample share shorter prefixes, and because it ignores other compression.
func (e *engine) estimateKeyIndex() int64 {
	bound := e.keyIndexBound()
	it, err := e.db.NewIter(&pebble.IterOptions{LowerBound: entryKeys.Start, UpperBound: entryKeys.End})
	if err != nil {
		return bound
	}
	defer e.meter.prompt.finish(it)
	var keys, read, indexed int64
	previous := make([]byte, entryHeader)
	for ok := it.First(); ok; ok = it.Next() { // An error only shortens the sample.
		isEnough := keys >= sampledKeys || read >= sampledBytes
		if isEnough && !bytes.HasPrefix(it.Key(), previous[:entryHeader]) {
			break
		}
		if key := it.Key()[entryHeader:]; hasKeyRecord(key) {
			indexed += keyRecordBytes(key) - int64(sharedPrefix(key, previous[entryHeader:]))
		}
		value := it.LazyValue()
		read += int64(len(it.Key()) + value.Len())
		keys++
		previous = append(previous[:0], it.Key()...)
	}
	if keys == 0 {
		return bound
	}
	perKey := float64(indexed) / float64(keys)
	return min(bound, int64(perKey*float64(e.ledger.load().entries)))
}

// sharedPrefix returns the length of the longest common prefix of two keys.
func sharedPrefix(a, b []byte) int {
	n := 0
	for n < min(len(a), len(b)) && a[n] == b[n] {
		n++
	}
	return n
}
