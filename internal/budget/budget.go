// Package budget bounds the memory that many requests hold together. A [Budget] is shared by any users, and a [Gate]
// admits large values.
package budget

import (
	"context"
	"fmt"
	"sync/atomic"

	"golang.org/x/sync/semaphore"

	"github.com/thunderdb/thunderdb/internal/base/invariant"
)

// Budget is an amount of memory of which parts are taken and given back. Who comes
// first is served first, so that large parts do not wait for ever behind small ones.
// A nil *Budget has no bound. It is safe for concurrent use.
//
// Who holds a part must not wait for another: two who do so would wait for each other.
// Ask for all at once, or ask for more by TryAcquire.
type Budget struct {
	size int64
	room *semaphore.Weighted
	// used is what has been taken, and peak its maximum since TakePeak.
	used, peak atomic.Int64
}

// New returns a budget of so many bytes.
func New(bytes int64) *Budget {
	return &Budget{size: bytes, room: semaphore.NewWeighted(bytes)}
}

// Size returns how many bytes the budget has, 0 where it has no bound.
func (b *Budget) Size() int64 {
	if b == nil {
		return 0
	}
	return b.size
}

// Acquire takes n bytes, and waits for them as long as ctx lasts. The error wraps that
// of ctx. Who asks for more than there is gets all of it, once nobody else has any; who
// asks for nothing waits for nobody.
func (b *Budget) Acquire(ctx context.Context, n int64) error {
	if b == nil || n == 0 {
		return nil
	}
	if err := b.room.Acquire(ctx, min(n, b.size)); err != nil {
		return fmt.Errorf("wait for %d bytes of memory: %w", n, err)
	}
	b.count(n)
	return nil
}

// TryAcquire takes n bytes if they are there and nobody waits, and reports whether it has.
// Nothing is always there.
func (b *Budget) TryAcquire(n int64) bool {
	if b == nil || n == 0 {
		return true
	}
	if !b.room.TryAcquire(min(n, b.size)) {
		return false
	}
	b.count(n)
	return true
}

func (b *Budget) count(n int64) {
	used := b.used.Add(min(n, b.size))
	for peak := b.peak.Load(); used > peak; peak = b.peak.Load() {
		b.peak.CompareAndSwap(peak, used)
	}
}

// Used returns how many bytes are taken. It is 0 for a nil Budget.
func (b *Budget) Used() int64 {
	if b == nil {
		return 0
	}
	return b.used.Load()
}

// TakePeak returns the most bytes that were taken at once since its last call.
func (b *Budget) TakePeak() int64 {
	if b == nil {
		return 0
	}
	return b.peak.Swap(b.used.Load())
}

// Wanted reports whether anybody waits for a part.
func (b *Budget) Wanted() bool { return b != nil && !b.room.TryAcquire(0) }

// Release gives back n bytes that one call has taken.
func (b *Budget) Release(n int64) {
	if b != nil && n != 0 {
		used := b.used.Add(-min(n, b.size))
		if invariant.Enabled && (n < 0 || used < 0) {
			invariant.Violated("a budget gets back only what was taken", "releasing %d bytes leaves %d of %d in use", n, used, b.size)
		}
		b.room.Release(min(n, b.size))
	}
}
