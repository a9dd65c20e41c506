package retention

import (
	"math"
	"sync/atomic"

	"github.com/thunderdb/thunderdb/kv"
)

const never = math.MaxInt64

// DeadSince returns when an entry was deleted or expires, in Unix milliseconds, but no time before
// that of its version. For a value without a TTL it returns math.MaxInt64.
func DeadSince(e *kv.Entry) int64 {
	if !e.Deleted && e.Expires == 0 {
		return never
	}
	return max(e.Version.Wall().UnixMilli(), e.Expires)
}

// Due holds a lower bound of [DeadSince] for each partition, so that a collection scans only those
// with something to purge. It is safe for concurrent use.
type Due struct{ since []atomic.Int64 }

// NewDue returns bounds by which every partition is due.
func NewDue(partitions int) *Due { return &Due{make([]atomic.Int64, partitions)} }

// Before reports whether a partition may hold an entry that was dead before cutoff.
func (d *Due) Before(partition int, cutoff int64) bool { return d.since[partition].Load() < cutoff }

// Clear resets a partition before a scan, which must call Lower for every entry.
func (d *Due) Clear(partition int) { d.since[partition].Store(never) }

// Lower records an entry's DeadSince. Call it after the entry is in the store.
func (d *Due) Lower(partition int, to int64) {
	for to != never { // most writes skip the load, which would miss the CPU's cache
		if was := d.since[partition].Load(); was <= to || d.since[partition].CompareAndSwap(was, to) {
			return
		}
	}
}
