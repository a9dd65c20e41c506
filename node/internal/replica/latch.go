package replica

import (
	"iter"
	"math/bits"
	"sync"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/attempt"
)

// latches is the number of lock stripes in a latch. An apply holds its stripes during its fsync, so there must
// be enough that a promise seldom waits for another key.
const latches = 4096

// latch is a striped read-write lock over keys. Applies hold it shared, so they run concurrently. Holding it
// exclusively blocks applies to some keys, or to all.
type latch struct {
	whole sync.RWMutex // read-locked before any stripe is locked
	part  [latches]sync.RWMutex
}

// latchSet is a bit set of a latch's stripes.
type latchSet [latches / 64]uint64

// add adds the stripe for a key's hash. It uses different bits from those that choose the partition.
func (s *latchSet) add(hash uint64) {
	part := hash >> 32 % latches
	s[part/64] |= 1 << (part % 64)
}

// all yields the stripes in ascending order. Locking in that order cannot deadlock.
func (s *latchSet) all() iter.Seq[int] {
	return func(yield func(int) bool) {
		for i, word := range s {
			for ; word != 0; word &= word - 1 {
				if !yield(i*64 + bits.TrailingZeros64(word)) {
					return
				}
			}
		}
	}
}

// shared read-locks the keys of ops. The caller must pass the result to release.
func (f *latch) shared(ops []kv.Op) (held latchSet) {
	for i := range ops {
		held.add(attempt.KeyHash(ops[i].Key))
	}
	f.whole.RLock()
	for part := range held.all() {
		f.part[part].RLock()
	}
	return held
}

// enter read-locks the latch for a change that concerns no particular key, until leave is called.
func (f *latch) enter() (leave func()) {
	f.whole.RLock()
	return f.whole.RUnlock
}

func (f *latch) release(held latchSet) {
	for part := range held.all() {
		f.part[part].RUnlock()
	}
	f.whole.RUnlock()
}

// exclusive calls do while no entry of the keys with these hashes is being applied.
func (f *latch) exclusive(hashes []uint64, do func()) {
	var held latchSet
	for _, hash := range hashes {
		held.add(hash)
	}
	defer f.enter()()
	for part := range held.all() {
		f.part[part].Lock()
	}
	do()
	for part := range held.all() {
		f.part[part].Unlock()
	}
}

// wait blocks until all current holders have released the latch.
func (f *latch) wait() {
	f.whole.Lock()
	f.whole.Unlock() //nolint:staticcheck // The lock serves only as a barrier.
}

// AwaitWrites returns once the store has finished every write that was admitted before the call.
func (r *Replica) AwaitWrites() { r.latch.wait() }
