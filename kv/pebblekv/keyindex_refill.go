package pebblekv

import (
	"bytes"
	"sync"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/vocab/sizing"
	"github.com/thunderdb/thunderdb/kv"
)

// A blank record of the key index gets a head again when a listing has had to read its entry, or when the verification
// passes it. A refill only saves reads, so it is skipped if too many are waiting, or if the store is nearly full.

// maxRefillBytes limits the memory of the keys that wait for a refill.
const maxRefillBytes = 256 << 10

// refillQueue holds the keys whose records wait for a head. It is safe for concurrent use.
type refillQueue struct {
	mu    sync.Mutex // guards what follows
	keys  []kv.Entry // with only Key set
	bytes int
}

// add queues a copy of key, unless the queue is full.
func (q *refillQueue) add(key []byte) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.bytes >= maxRefillBytes {
		return
	}
	q.keys = append(q.keys, kv.Entry{Key: bytes.Clone(key)})
	q.bytes += len(key) + overhead
}

// take empties the queue, and returns its keys.
func (q *refillQueue) take() []kv.Entry {
	q.mu.Lock()
	defer q.mu.Unlock()
	keys := q.keys
	q.keys = nil
	q.bytes = 0
	return keys
}

// requestRefill has a key's record refilled in the background, unless listings would ignore its head.
func (e *engine) requestRefill(key []byte) {
	if e.readOnly || e.markers.arePending() {
		return
	}
	e.refills.add(key)
	sleep.Wake(e.keyIndexWork)
}

// refill stores the heads of the given keys in their records.
func (e *engine) refill(keys []kv.Entry) error {
	if len(keys) == 0 {
		return nil
	}
	free, capacity := e.room.forValues()
	if float64(free) < (1-sizing.NearlyFull)*float64(capacity) {
		return nil
	}
	return unlessFull(e.updateRecords(keys, forValue, (*work).refillKey))
}

// refillKey skips a key that is cached as busy, because its lookups are cheap and its next write would remove the head.
func (w *work) refillKey(places []place) error {
	w.key = appendEntryKey(w.key[:0], int(places[0].partition), places[0].key())
	current, err := w.held()
	if current != nil && !current.blank {
		w.noteHead(&current.Entry, current.size)
	}
	return err
}
