package pebblekv

import (
	"bytes"
	"context"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/thunderdb/thunderdb/internal/vocab/sizing"
)

const (
	// sampleSteps is how many places are measured after opening, and probeBytes is how much is read at each.
	sampleSteps = 32
	probeBytes  = 64 << 10
	// maxUnsampled is the size of the largest store whose garbage is measured completely instead of sampled.
	maxUnsampled = 16 << 20
)

// sample measures the garbage at evenly spaced places, and reports whether a pass is needed. Keys are hashed to
// partitions, so deletes are spread over the tables. Its only error is errInterrupted.
func (r *reclaimer) sample(ctx context.Context, plan reclaimPlan) (bool, error) {
	var shares float64
	for _, keys := range plan.probes {
		if !plan.mayHaveGarbage(keys) {
			continue
		}
		began := r.now()
		found, err := r.measureGarbage(ctx, keys, 1, func(m measurement) bool { return m.entries > 1 && m.read >= probeBytes })
		if !r.rest(ctx, began) {
			return false, errInterrupted
		}
		if err != nil { // Request a full pass, which reports the error and continues with the other ranges.
			return true, nil
		}
		shares += float64(found.garbage()) / float64(max(1, found.read))
	}
	// Scale by the compression ratio, because garbage may compress worse than the live entries.
	compression := max(1, float64(r.scanBytes())/float64(max(1, r.engine.tableBytes())))
	return shares/sampleSteps*compression >= 1.0/rangeGarbageShare, nil
}

// scanBytes returns about how much a pass over the whole store reads, before compression.
func (r *reclaimer) scanBytes() int64 {
	e := r.engine
	stored := e.ledger.load()
	return max(e.tableBytes(), sizing.Uncompressed(stored.entries, stored.bytes))
}

// withoutDerived omits the tables of derived records. Any writes leave garbage there, so it says nothing about the entries.
func withoutDerived(tables []pebble.SSTableInfo) []pebble.SSTableInfo {
	return slices.DeleteFunc(slices.Clone(tables), func(t pebble.SSTableInfo) bool {
		return bytes.Compare(t.Smallest.UserKey, derivedKeys.Start) >= 0
	})
}

// probesOf chooses the ranges of sampleSteps tables, with a probability that is proportional to their size.
func probesOf(tables []pebble.SSTableInfo) (probes []pebble.KeyRange) {
	var total, passed uint64
	for i := range tables {
		total += tables[i].Size
	}
	for i := range tables {
		t := &tables[i]
		passed += t.Size
		for uint64(2*len(probes)+1)*total < 2*sampleSteps*passed {
			probes = append(probes, pebble.KeyRange{Start: t.Smallest.UserKey, End: []byte(string(t.Largest.UserKey) + "\x00")})
		}
	}
	return probes
}

// measurement holds the bytes that an iterator has read, and the bytes and number of the live entries that it
// has returned. Sizes are before compression.
type measurement struct{ read, live, entries int64 }

func (m measurement) garbage() int64 { return m.read - m.live }

// measureGarbage scans a key range to measure its garbage. It calls enough at intervals of the given number of
// entries, and stops early if that returns true.
func (r *reclaimer) measureGarbage(ctx context.Context, keys pebble.KeyRange, every int64, enough func(measurement) bool) (m measurement, _ error) {
	e := r.engine
	it, err := e.db.NewIter(&pebble.IterOptions{LowerBound: keys.Start, UpperBound: keys.End})
	if err != nil {
		return m, err
	}
	defer e.meter.prompt.finish(it)
	read := func() int64 {
		stats := it.Stats().InternalStats
		return int64(stats.KeyBytes + stats.ValueBytes)
	}
	for ok := it.First(); ok; ok = it.Next() {
		value := it.LazyValue()
		m.live += int64(len(it.Key()) + value.Len())
		m.entries++
		if m.entries%every != 0 {
			continue
		}
		m.read = read()
		if err := ctx.Err(); err != nil || enough(m) {
			return m, err
		}
	}
	m.read = read()
	return m, it.Error()
}
