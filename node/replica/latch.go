package replica

import (
	"iter"
	"math/bits"
	"sync"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/attempt"
)

// latches is how many parts a latch has. An apply holds its parts during its fsync, so there must
// be enough that a promise seldom waits for another key.
const latches = 4096

// latch lets entries of many keys be applied at once, and keeps them out where
// one key, or all, must be left alone for a moment.
type latch struct {
	whole sync.RWMutex // held shared with any parts, and taken before them
	part  [latches]sync.RWMutex
}

// latchSet is some of a latch's parts.
type latchSet [latches / 64]uint64

// add uses other bits of a key's hash than those that choose the partition.
func (s *latchSet) add(hash uint64) {
	part := hash >> 32 % latches
	s[part/64] |= 1 << (part % 64)
}

// all yields the parts in ascending order, in which locking cannot deadlock.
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

// shared admits an apply of operations, until release is called with what it returns.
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

// enter admits whoever changes something that is of no key, until leave is called.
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

// wait returns once everything that was being applied is.
func (f *latch) wait() {
	f.whole.Lock()
	f.whole.Unlock() //nolint:staticcheck // it was only waited for
}

// AwaitWrites returns once the store has finished every write that was admitted before the call.
func (r *Replica) AwaitWrites() { r.latch.wait() }
