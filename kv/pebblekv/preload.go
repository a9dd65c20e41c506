package pebblekv

import (
	"bytes"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/kv"
)

const (
	// A store is preloaded only if it is at most preloadFactor times as large as its cache. For a larger store,
	// the few heads that fit would not be worth the reads.
	preloadFactor = 4
	// preloadKeys is how many entries are read from one view of the database.
	preloadKeys = 1024
	// preloadRest is the ratio of pause time to work time for the preload after opening. The preload after a
	// bulk load does not pause, because it only does work that the load has deferred.
	preloadRest = 3
	// preloadDelay is how long a load must pause before the preload starts.
	preloadDelay = 300 * time.Millisecond
)

// worthPreloading reports whether the cache should be warmed after opening or after a bulk load.
func (e *engine) worthPreloading() bool {
	stored := e.ledger.load()
	return stored.entries > 0 && stored.bytes+stored.entries*overhead <= preloadFactor*e.cache
}

// preloadAfterLoads runs the preload after each load, until the engine stops.
func (e *engine) preloadAfterLoads() {
	var due <-chan time.Time
	for {
		select {
		case <-e.uncached:
			due = time.After(preloadDelay)
		case <-due:
			if e.worthPreloading() {
				e.preload(0)
			}
		case <-e.stopping.Done():
			return
		}
	}
}

// preload fills the free space in entryCache.heads, so that the first use of a key needs no disk read. rest is
// the ratio of pause time to work time. It stops if a bulk load begins. It also stops silently at an error,
// which the next request for that entry will get.
func (e *engine) preload(rest int) {
	for from := []byte{prefixEntries}; from != nil && e.stopping.Err() == nil && len(e.uncached) == 0; {
		began := time.Now()
		view, err := e.viewFrom(from)
		if err != nil {
			return
		}
		from = e.preloadView(view)
		sleep.For(e.stopping, time.Duration(rest)*time.Since(began))
	}
}

// view is an iterator over the entries as they were at one time.
type view struct {
	*pebble.Iterator
	number uint64 // A stripe written after the view was taken has lastView >= number.
}

func (e *engine) viewFrom(from []byte) (view, error) {
	number := e.views.Add(1)
	it, err := e.db.NewIter(&pebble.IterOptions{LowerBound: from, UpperBound: []byte{prefixEntries + 1}})
	return view{Iterator: it, number: number}, err
}

// preloadView caches up to preloadKeys entries from v, and closes it. It skips the keys that may have been
// written since v was created. It returns the key at which to continue, or nil.
func (e *engine) preloadView(v view) (next []byte) {
	defer e.meter.paced.finish(v.Iterator) // An error only ends the preload.
	count := 0
	for ok := v.First(); ok; ok = v.Next() {
		if count == preloadKeys {
			return bytes.Clone(v.Key())
		}
		count++
		entry, err := e.scanned(v.Iterator)
		if err != nil {
			return nil
		}
		e.offerHead(&entry, v.number)
	}
	return nil
}

// offerHead caches the head of an entry that was read without its key's lock, if there is free space. It evicts no other head, so
// a long scan cannot displace the keys that clients use. The caller must have incremented e.views to viewNumber before its
// read. If the key may have been written since, nothing is cached.
func (e *engine) offerHead(entry *kv.Entry, viewNumber uint64) {
	lock := &e.stripes[e.stripe(entry.Key)]
	if !lock.parts.TryAcquire(1) {
		return
	}
	defer lock.parts.Release(1)
	if lock.lastView >= viewNumber {
		return
	}
	room := scratches.Get().(*scratch)
	defer scratches.Put(room)
	e.cached.heads.Offer(entry.Key, appendHead(room.row[:0], entry))
}
