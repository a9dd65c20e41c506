package pebblekv

import (
	"bytes"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2"
)

// finder looks up the entries that writers replace.
//
// It uses an iterator because Pebble's Get skips the Bloom filters of the last level. Get would therefore read
// an SSTable block for each new key, and most keys looked up here are new.
type finder struct {
	e  *engine
	it *pebble.Iterator
}

func (e *engine) newFinder() (finder, error) {
	it, err := e.db.NewIter(&pebble.IterOptions{UseL6Filters: true, UpperBound: entryKeys.End})
	return finder{e: e, it: it}, err
}

// seek returns the encoded entry under a Pebble key, which is valid until the next call.
func (f finder) seek(stored []byte) (data []byte, found bool, err error) {
	defer f.e.waits.record(time.Now())
	if !f.it.SeekPrefixGE(stored) {
		return nil, false, f.it.Error()
	}
	data, err = f.it.ValueAndErr()
	return data, err == nil, err
}

// missBytes returns how much the finder has read from files.
func (f finder) missBytes() int64 {
	stats := f.it.Stats().InternalStats
	return int64(stats.BlockBytes - stats.BlockBytesInCache)
}

// Close implements io.Closer, and never fails.
func (f finder) Close() error {
	f.e.cached.lookups.writerMissBytes.Add(f.missBytes())
	f.e.meter.prompt.finish(f.it)
	return nil
}

// reading runs do, and then closes the finder that its calls of find have shared. One finder is valid for
// all these lookups, because the keys are locked.
func (w *work) reading(do func() error) error {
	defer w.closeFinder()
	return do()
}

func (w *work) closeFinder() {
	if w.before.it != nil {
		_ = w.before.Close() // It never fails.
	}
	w.before = finder{}
	w.foundLast = false
}

// find looks up w.key in Pebble, and returns the encoded entry, which is valid until the next call.
//
// Pebble takes an iterator's reads in key order for a scan, and reads ahead. Unless the keys are dense, that is wasted, so
// a finder that has read an entry from a file is not used again.
func (w *work) find() (data []byte, found bool, err error) {
	if w.foundLast && !w.dense && w.before.missBytes() > 0 {
		w.closeFinder()
	}
	if w.before.it == nil {
		w.before, err = w.newFinder()
		if err != nil {
			return nil, false, err
		}
	}
	w.cached.lookups.misses.Add(1)
	data, w.foundLast, err = w.before.seek(w.key)
	return data, w.foundLast, err
}

const (
	// denseRun is how many keys of one partition show whether a piece is dense.
	denseRun = 8
	// denseGap is how many bytes of other entries are cheaper to read than to skip, between two keys.
	denseGap = 12 << 10
)

// isDense reports whether sorted places are so close together that reading ahead beats a read for each, as in a restore.
// It reads the entries between a few of them, unless the cache or the number of partitions settles the question.
func (w *work) isDense(places []place) bool {
	run := typicalRun(places)
	isUncached := func(p place) bool { return !w.isCached(p.key(), replacing, &w.row) }
	if !slices.ContainsFunc(run, isUncached) {
		return false
	}
	partition := int(run[0].partition)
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
