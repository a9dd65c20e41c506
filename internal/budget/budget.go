// Package budget limits the total memory that concurrent requests hold. A [Budget] is a shared pool of bytes, and
// a [Gate] controls the admission of large values.
package budget

import (
	"context"
	"fmt"
	"sync/atomic"

	"golang.org/x/sync/semaphore"

	"github.com/thunderdb/thunderdb/internal/base/invariant"
)

// Budget is a pool of bytes that callers acquire and release. Waiters are served in FIFO order, so small requests
// cannot starve large ones. A nil *Budget is unlimited. It is safe for concurrent use.
//
// A caller that holds memory must not wait for more, because two such callers could deadlock. Acquire everything
// at once, or use TryAcquire for the rest.
type Budget struct {
	size int64
	room *semaphore.Weighted
	// used is what has been taken, and peak its maximum since TakePeak.
	used, peak atomic.Int64
}

// New returns a budget of the given size.
func New(bytes int64) *Budget {
	return &Budget{size: bytes, room: semaphore.NewWeighted(bytes)}
}

// Size returns the budget's capacity in bytes, or 0 if it is unlimited.
func (b *Budget) Size() int64 {
	if b == nil {
		return 0
	}
	return b.size
}

// Acquire reserves n bytes, waiting until they are free or ctx is done. The error wraps ctx.Err(). A request
// above the capacity waits for the whole budget and takes it. A request for 0 bytes never waits.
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

// TryAcquire reserves n bytes without waiting, and reports whether it succeeded. It fails if too little is free
// or other callers are waiting. A request for 0 bytes always succeeds.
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

// Wanted reports whether any caller is waiting in Acquire.
func (b *Budget) Wanted() bool { return b != nil && !b.room.TryAcquire(0) }

// Release frees the n bytes reserved by one call of Acquire or TryAcquire.
func (b *Budget) Release(n int64) {
	if b != nil && n != 0 {
		used := b.used.Add(-min(n, b.size))
		if invariant.Enabled && (n < 0 || used < 0) {
			invariant.Violated("a budget gets back only what was taken", "releasing %d bytes leaves %d of %d in use", n, used, b.size)
		}
		b.room.Release(min(n, b.size))
	}
}
