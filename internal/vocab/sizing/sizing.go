// Package sizing describes how a store uses its space, so that the effect of a rebalance can be estimated, and marks
// the writes that may exceed its limit.
package sizing

import "context"

// Medium is where a store keeps its entries. The same entries take about the same space on the same medium.
type Medium string

// The media. The zero value is an unknown one.
const (
	Disk   Medium = "disk"
	Memory Medium = "memory"
	Redis  Medium = "redis"
)

// Footprint adds detail to a store's Stats and Room. Sizes are in bytes.
type Footprint struct {
	Medium Medium
	// Partitions is the space that each partition takes, without the store's fixed costs. It is nil if unknown.
	Partitions []int64
	// Overhead is how much its fixed costs, such as logs, can still grow when it is written to.
	Overhead int64
	// Reserve is the part of the free space that it will set aside as it fills.
	Reserve int64
	// Headroom is how much a join may write after the free space is used up; see [AllowHeadroom].
	Headroom int64
	// Device is equal for stores on the same file system. It is "" if unknown.
	Device string
	// Servers is how many servers share the data, if Room describes only one of them.
	Servers int
}

// Measurer is a store that can estimate its footprint without reading its entries.
type Measurer interface {
	// Footprint measures the store. held lists the partitions that it is a replica of, in ascending order.
	// It is safe for concurrent use.
	Footprint(ctx context.Context, held []int) (Footprint, error)
}

// Uncompressed returns about the least space that entries take without compression. bytes is the size of
// their keys and values.
func Uncompressed(entries, bytes int64) int64 {
	const header = 24 // It holds the version, the lengths and an index slot.
	return bytes + entries*header
}
