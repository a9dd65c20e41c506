package pebblekv

import (
	"cmp"
	"io"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
)

// lookUp returns the value of a Pebble key, which is valid until closer is closed. It uses Get, which unlike a seek stops
// at the first level that has the key. The error can be pebble.ErrNotFound.
func (e *engine) lookUp(stored []byte) (data []byte, closer io.Closer, err error) {
	defer e.waits.record(time.Now())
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

const (
	// slowLookup is the time from which a lookup has probably waited for the disk.
	slowLookup = 200 * time.Microsecond
	// A slow lookup outweighs slowWeight fast ones. Prefetching a key takes about that share of a disk's latency in CPU time.
	slowWeight = 32
	// Waits are common from the third slow lookup, so that a descheduled thread is not enough.
	commonScore = 2*slowWeight + 1
	maxScore    = 16 * slowWeight
)

// diskWaits tracks whether recent lookups have waited for the disk. It is safe for concurrent use. Concurrent updates may
// be lost, which only delays a change.
type diskWaits struct{ score atomic.Int64 }

// record counts a lookup that has just ended.
func (d *diskWaits) record(began time.Time) {
	score := d.score.Load()
	switch {
	case time.Since(began) >= slowLookup:
		d.score.Store(min(score+slowWeight, maxScore))
	case score > 0:
		d.score.Store(score - 1)
	}
}

func (d *diskWaits) areCommon() bool { return d.score.Load() >= commonScore }
