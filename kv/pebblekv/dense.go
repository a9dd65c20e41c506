package pebblekv

import (
	"bytes"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/thunderdb/thunderdb/internal/store/derived"
)

const (
	// denseRun is how many keys of one partition show whether a piece is dense.
	denseRun = 8
	// denseGap is how many bytes of other entries are cheaper to read than to skip, between two keys.
	denseGap = 12 << 10
)

// isDense reports whether sorted places are so close together that reading ahead beats a read for each, as in a restore.
// It reads the entries between a few of them, unless the cache or the sizes of partitions settle the question.
func (w *work) isDense(places []place) bool {
	run := typicalRun(places)
	isUncached := func(p place) bool { return !w.isCached(p.key(), derived.Replace, &w.row) }
	if !slices.ContainsFunc(run, isUncached) {
		return false
	}
	partition := int(run[0].partition)
	if w.fillsPartition(places, partition) {
		return true
	}
	it, err := w.db.NewIter(&pebble.IterOptions{
		LowerBound: appendEntryKey(nil, partition, run[0].key()),
		UpperBound: appendEntryKey(nil, partition, run[len(run)-1].key()),
	})
	if err != nil {
		return false // The lookups report errors.
	}
	defer w.meter.prompt.finish(it)
	bytesLeft := (len(run) - 1) * denseGap
	for ok := it.First(); ok && bytesLeft >= 0; ok = it.Next() {
		isWanted := slices.ContainsFunc(run, func(p place) bool { return bytes.Equal(p.key(), it.Key()[entryHeader:]) })
		if !isWanted {
			value := it.LazyValue()
			bytesLeft -= len(it.Key()) + value.Len()
		}
	}
	return bytesLeft >= 0
}

// fillsPartition reports whether places would be dense even if they were spread over the whole partition.
func (w *work) fillsPartition(places []place, partition int) bool {
	var keys int64
	for _, p := range places {
		if int(p.partition) == partition {
			keys++
		}
	}
	summary, isBuilt := w.sums.Summary(partition)
	return isBuilt && keys*denseGap >= summary.Bytes
}

// typicalRun returns denseRun places of one partition, or nil if the partitions have fewer on average.
func typicalRun(places []place) (run []place) {
	partitions := 0
	for i := range places {
		if i > 0 && places[i].partition == places[i-1].partition {
			continue
		}
		partitions++
		if end := i + denseRun; end <= len(places) && places[end-1].partition == places[i].partition {
			run = places[i:end]
		}
	}
	if len(places) < denseRun*partitions {
		return nil
	}
	return run
}
