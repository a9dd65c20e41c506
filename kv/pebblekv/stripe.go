package pebblekv

import (
	"context"
	"hash/maphash"
	"math"

	"golang.org/x/sync/semaphore"
)

// stripe is a lock that many keys share. A writer holds those of its keys
// from before it reads what is there until the disk has what it writes, for two
// reasons: nobody else may write the key in between, and nobody may see it
// before it is sure to last, for Pebble shows a batch before it is synced.
//
// A reader, who holds one part of it, may give up: the disk may hang.
type stripe struct {
	parts    semaphore.Weighted
	lastView uint64 // the number of the latest [view] when a writer last unlocked; guarded by parts
}

const allParts = math.MaxInt64

func newStripes(n int) []stripe {
	stripes := make([]stripe, n)
	for i := range stripes {
		stripes[i].parts = *semaphore.NewWeighted(allParts)
	}
	return stripes
}

func (s *stripe) lock() {
	_ = s.parts.Acquire(context.Background(), allParts) // fails only where its context ends
}

func (s *stripe) unlock(view uint64) {
	s.lastView = view
	s.parts.Release(allParts)
}

// lockAll waits until no key is being read from the cache or written, and keeps it so until unlock is called.
func (e *engine) lockAll() (unlock func()) {
	for i := range e.stripes {
		e.stripes[i].lock()
	}
	return func() {
		for i := range e.stripes {
			e.stripes[i].unlock(e.views.Load())
		}
	}
}

// stripe returns the number of a key's lock.
func (e *engine) stripe(key []byte) uint32 {
	return uint32(maphash.Bytes(e.seed, key)) & uint32(len(e.stripes)-1)
}

// readLock waits until what was written to a key lasts, and keeps it so until the
// reader releases one part of what it returns. The error is ctx's.
func (e *engine) readLock(ctx context.Context, key []byte) (*semaphore.Weighted, error) {
	parts := &e.stripes[e.stripe(key)].parts
	if parts.TryAcquire(1) { // without asking ctx, which may cost a timer
		return parts, nil
	}
	return parts, parts.Acquire(ctx, 1)
}
