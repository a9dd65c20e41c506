package replica

import (
	"math"
	"sync/atomic"

	"github.com/thunderdb/thunderdb/internal/store/keyhash"
	"github.com/thunderdb/thunderdb/node/internal/attempt"
)

// Readers is the keys that this node's coordinator has read for plain writes which are still in progress. Such a write
// reports what it has replaced, so no transaction may commit the key meanwhile. The coordinator's locks keep its own claims
// out. A claim that another node offers is stored, but answered with an error.
//
// Only the holder of a key's lock may add it. The zero value is empty, and is safe for concurrent use.
type Readers struct {
	byStripe [keyhash.Stripes]atomic.Uint64 // a key's fingerprint, or noReader, or severalReaders
}

const (
	noReader       = 0
	severalReaders = math.MaxUint64
)

func fingerprint(key []byte) uint64 { return attempt.KeyHash(key) | 1 }

// Add adds a key before it is read. It returns the stripe of its lock.
func (r *Readers) Add(key []byte) (stripe uint16) {
	stripe = keyhash.Stripe(key)
	slot := &r.byStripe[stripe]
	if !slot.CompareAndSwap(noReader, fingerprint(key)) {
		slot.Store(severalReaders)
	}
	return stripe
}

// Remove removes the keys of a stripe, before it is unlocked.
func (r *Readers) Remove(stripe uint16) { r.byStripe[stripe].Store(noReader) }

// has reports whether a key may be in the set.
func (r *Readers) has(key []byte) bool {
	found := r.byStripe[keyhash.Stripe(key)].Load()
	return found == severalReaders || found == fingerprint(key)
}
