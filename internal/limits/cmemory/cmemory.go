// Package cmemory keeps a program that was built with cgo within its memory limit.
//
// In such a build, Pebble allocates its block cache and memtables with C's malloc, where the Go runtime does not
// count them. So this package restricts how much freed memory malloc retains, and lowers the runtime's limit by what
// the process holds outside of it. Both affect the whole process, so only a main package may import it. It has no
// effect without cgo, or on other systems than Linux.
package cmemory

import (
	"context"
	"math"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
)

// interval is short, because a cache can fill within a second.
const interval = 250 * time.Millisecond

// Run makes the Go runtime's memory limit cover C's memory too, until ctx is done. Nothing else may set
// that limit meanwhile.
func Run(ctx context.Context) {
	limit := debug.SetMemoryLimit(-1)
	if enabled && limit < math.MaxInt64 {
		mapFrom(min(limit/1024, 32<<20)) // Few such allocations fit, so mappings cannot run out. The cap is glibc's.
		share(ctx, limit, outside, debug.SetMemoryLimit)
	}
}

// share keeps giving the runtime what C leaves of limit, and restores the limit once ctx is done. The runtime gets
// at least a quarter, because it would otherwise do little else than collect garbage.
func share(ctx context.Context, limit int64, outside func() int64, setLimit func(int64) int64) {
	defer setLimit(limit)
	current := limit
	for range sleep.Ticks(ctx, interval) {
		next := max(limit/4, limit-outside())
		if change := max(next-current, current-next); change > limit/256 { // Setting it stops the world.
			current = next
			setLimit(current)
		}
	}
}

// outside returns how much of the process's resident memory is not the Go runtime's.
func outside() int64 {
	samples := []metrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}}
	metrics.Read(samples)
	return max(0, resident()-int64(samples[0].Value.Uint64()-samples[1].Value.Uint64()))
}
