// Package slowdisk simulates a cloud's volume: each operation takes a fixed time, many can be in flight, and reads
// and writes share one rate. A volume is a real ext4 on a loop device, whose backing file a FUSE server keeps in memory.
// It needs Linux and root.
package slowdisk

import (
	"sync"
	"time"
)

// Limits is the speed of a volume. The zero value adds no delay.
type Limits struct {
	Latency        time.Duration // of each operation
	IOPS           int           // 0 for no limit
	BytesPerSecond int           // 0 for no limit
}

// Counters is the work that a volume has done.
type Counters struct{ Reads, Writes, BytesRead, BytesWritten float64 }

// Add adds other, multiplied by factor.
func (c *Counters) Add(other Counters, factor float64) {
	c.Reads += factor * other.Reads
	c.Writes += factor * other.Writes
	c.BytesRead += factor * other.BytesRead
	c.BytesWritten += factor * other.BytesWritten
}

// throttle counts operations, and decides how long they take. It is safe for concurrent use.
type throttle struct {
	mu       sync.Mutex // guards the rest
	limits   Limits
	counters Counters
	free     time.Time // when the operations so far have used up their share of the rate
}

// admit returns the duration of an operation that starts now.
func (t *throttle) admit(now time.Time, work Counters) time.Duration {
	const burst = 20 * time.Millisecond // An idle volume saves up this much of its rate.
	t.mu.Lock()
	defer t.mu.Unlock()
	t.counters.Add(work, 1)
	if earliest := now.Add(-burst); t.free.Before(earliest) {
		t.free = earliest
	}
	bytes := int(work.BytesRead + work.BytesWritten)
	t.free = t.free.Add(max(timeFor(1, t.limits.IOPS), timeFor(bytes, t.limits.BytesPerSecond)))
	return max(0, t.free.Sub(now)) + t.limits.Latency
}

// update replaces the limits, and returns the counters.
func (t *throttle) update(limits Limits) Counters {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.limits = limits
	return t.counters
}

func timeFor(amount, perSecond int) time.Duration {
	if perSecond == 0 {
		return 0
	}
	return time.Duration(amount) * time.Second / time.Duration(perSecond)
}
