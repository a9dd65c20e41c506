package pebblekv

import (
	"cmp"
	"errors"
	"io"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
)

// lookUp returns the value of a Pebble key, which is valid until closer is closed. It uses Get, which unlike a seek stops
// at the first level that has the key. The error can be pebble.ErrNotFound.
func (e *engine) lookUp(stored []byte) (data []byte, closer io.Closer, err error) {
	e.waits.recordLookup()
	data, closer, err = e.db.Get(stored)
	if err == nil {
		e.meter.prompt.Add(int64(len(stored) + len(data)))
	}
	return data, closer, err
}

// lookUpFiltered is lookUp for a key that is often missing; see [work.find].
func (e *engine) lookUpFiltered(stored []byte) (data []byte, closer io.Closer, err error) {
	it, err := e.newFinder()
	if err != nil {
		return nil, nil, err
	}
	data, found, err := it.seek(stored)
	if !found {
		_ = it.Close() // The seek has reported its error.
		return nil, nil, cmp.Or(err, pebble.ErrNotFound)
	}
	return data, it, nil
}

// lookUpForRead is lookUp for a key that may or may not exist. It uses the filters while missing keys are common. For a key
// that exists, a filtered lookup would search every level, and read an outdated entry from each that has one.
func (e *engine) lookUpForRead(stored []byte, buffer *[maxRow]byte) (data []byte, closer io.Closer, err error) {
	if _, exists := e.cached.head(stored[entryHeader:], buffer); exists {
		return e.lookUp(stored)
	}
	if e.missing.areCommon() {
		data, closer, err = e.lookUpFiltered(stored)
	} else {
		data, closer, err = e.lookUp(stored)
	}
	e.missing.record(errors.Is(err, pebble.ErrNotFound))
	return data, closer, err
}

const (
	// A missing key outweighs missingWeight keys that exist, because the filters save about that many times what they cost.
	missingWeight   = 4
	maxMissingScore = 8 * missingWeight
)

// missingKeys tracks how many recent reads of uncached keys have found nothing. It is safe for concurrent use.
type missingKeys struct {
	score atomic.Int32 // Concurrent updates may be lost, which only delays a change.
}

func (m *missingKeys) record(isMissing bool) {
	score := m.score.Load()
	switch {
	case isMissing:
		m.score.Store(min(score+missingWeight, maxMissingScore))
	case score > 0:
		m.score.Store(score - 1)
	}
}

func (m *missingKeys) areCommon() bool { return m.score.Load() > 0 }

// finder looks up keys that are often missing, such as those of writes.
//
// It uses an iterator because Pebble's Get skips the Bloom filters of the last level. Get would therefore read
// an SSTable block for each missing key.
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
	f.e.waits.recordLookup()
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
	f.e.cached.lookups.finderMissBytes.Add(f.missBytes())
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
// In the page cache, a new finder would cost more than the waste.
func (w *work) find() (data []byte, found bool, err error) {
	wastesReadAhead := !w.dense && w.waits.areRecent()
	if wastesReadAhead && w.foundLast && w.before.missBytes() > 0 {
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
