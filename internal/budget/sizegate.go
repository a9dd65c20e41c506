package budget

import (
	"context"
	"sync/atomic"

	"github.com/cespare/xxhash/v2"
)

// This file limits how many bytes of large values are processed at once. A small request can load
// a large value, and the size shows only once it is in memory. So a [Gate] remembers which keys have
// large values, and their next operations wait before they load anything. Operations on small values
// never wait.

// LargeValue is the size in bytes from which a value counts. The number of connections bounds the sum of
// smaller ones.
const LargeValue = 64 << 10

const (
	slots = 1 << 12
	// A slot has a size in its low bits, and the high bits of its key's hash above them.
	sizeMask = 1<<32 - 1
)

// Gate is a budget for large values, with a lossy table of their sizes by key. It is safe for concurrent
// use. A nil Gate knows no sizes and has no limit.
type Gate struct {
	budget *Budget
	// sizes is nil until a large value is recorded, so that no key is hashed before that.
	sizes atomic.Pointer[[slots]atomic.Uint64]
}

// NewGate returns a gate that admits the given number of bytes at once, or nil if that is 0.
func NewGate(bytes int64) *Gate {
	if bytes == 0 {
		return nil
	}
	return &Gate{budget: New(bytes)}
}

// GateWeight returns size if that is large, and otherwise 0.
func GateWeight(size int) int {
	if size < LargeValue {
		return 0
	}
	return size
}

// Record notes the current size of a key's value. A large one may displace another key.
func (g *Gate) Record(key []byte, size int) {
	if g == nil {
		return
	}
	if size < LargeValue {
		if slot, tag := g.slot(key); slot != nil && slot.Load()&^sizeMask == tag {
			slot.Store(0)
		}
		return
	}
	if g.sizes.Load() == nil {
		g.sizes.CompareAndSwap(nil, new([slots]atomic.Uint64))
	}
	slot, tag := g.slot(key)
	slot.Store(tag | min(uint64(size), sizeMask))
}

// Expected returns the last size recorded for a key, or 0 if that was small or is unknown.
func (g *Gate) Expected(key []byte) int {
	if g == nil {
		return 0
	}
	slot, tag := g.slot(key)
	if slot == nil {
		return 0
	}
	if found := slot.Load(); found&^sizeMask == tag {
		return int(found & sizeMask)
	}
	return 0
}

// slot returns a key's place in the table, or nil if there is no table yet.
func (g *Gate) slot(key []byte) (slot *atomic.Uint64, tag uint64) {
	sizes := g.sizes.Load()
	if sizes == nil {
		return nil, 0
	}
	hash := xxhash.Sum64(key)
	return &sizes[hash>>16%slots], hash &^ sizeMask
}

// Enter waits in order of arrival until the bytes are free, or fails with the error of ctx. A caller that
// needs more than the gate has runs alone. It must not enter again before it has called Leave.
func (g *Gate) Enter(ctx context.Context, bytes int) error {
	if g == nil {
		return nil
	}
	return g.budget.Acquire(ctx, int64(bytes))
}

// TryEnter is Enter without waiting, and reports whether it has entered.
func (g *Gate) TryEnter(bytes int) bool {
	return g == nil || bytes == 0 || g.budget.TryAcquire(int64(bytes))
}

// Used returns the bytes that have entered and not left.
func (g *Gate) Used() int64 {
	if g == nil {
		return 0
	}
	return g.budget.Used()
}

// Leave returns the bytes of a successful Enter.
func (g *Gate) Leave(bytes int) {
	if g != nil && bytes > 0 {
		g.budget.Release(int64(bytes))
	}
}
