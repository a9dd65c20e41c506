package pebblekv

import (
	"context"
	"hash/maphash"
	"math"

	"golang.org/x/sync/semaphore"

	"github.com/thunderdb/thunderdb/kv"
)

// stripe is a read-write lock shared by all keys that hash to it. A writer holds it from before it reads the
// old entry until its write is synced. That excludes other writers, and also hides the write until it is
// durable, because Pebble makes a batch visible before syncing it.
//
// It is a semaphore so that a reader can stop waiting if the disk hangs. A reader takes one unit, and a writer
// takes all.
type stripe struct {
	parts    semaphore.Weighted
	lastView uint64 // the value of engine.views when a writer last unlocked; guarded by parts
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
	_ = s.parts.Acquire(context.Background(), allParts) // It cannot fail, because the context is never canceled.
}

func (s *stripe) unlock(view uint64) {
	s.lastView = view
	s.parts.Release(allParts)
}

// lockAll locks all keys, which blocks writes and cached reads until unlock is called.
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

// stripe returns the index of a key's lock in e.stripes. Each partition has locks of its own, if there are enough, so that
// large writes to different partitions do not wait for each other.
func (e *engine) stripe(key []byte) uint32 {
	each := max(1, len(e.stripes)/e.partitions)
	first := kv.Partition(key, e.partitions) * each
	own := int(maphash.Bytes(e.seed, key) % uint64(each))
	return uint32(first+own) & uint32(len(e.stripes)-1)
}

// readLock waits for any write to key to finish, and blocks further writes until the caller releases one unit
// of the returned semaphore. It fails only if ctx is done.
func (e *engine) readLock(ctx context.Context, key []byte) (*semaphore.Weighted, error) {
	parts := &e.stripes[e.stripe(key)].parts
	if parts.TryAcquire(1) { // The fast path avoids ctx.Done, which may start a timer.
		return parts, nil
	}
	return parts, parts.Acquire(ctx, 1)
}
