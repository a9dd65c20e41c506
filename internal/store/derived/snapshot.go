package derived

import (
	"context"

	"github.com/thunderdb/thunderdb/kv"
)

// Snapshotter is a [Summaries] that can show summaries and entries as of the same moment.
type Snapshotter interface {
	// Snapshot calls use once with a snapshot of some partitions, and returns its error. The snapshot has every write
	// that has returned, and only durable ones. Taking it may delay writes by one sync. use may call the store.
	Snapshot(ctx context.Context, partitions []int, use func(Snapshot) error) error
}

// Snapshot is the state of some partitions at one moment. It is not safe for concurrent use.
type Snapshot interface {
	// Summary returns false for a partition that is not built or is damaged.
	Summary(partition int) (s Summary, ok bool)
	// Entry returns the entry of a key without its value and content type, or [kv.ErrNotFound].
	Entry(ctx context.Context, key []byte) (kv.Entry, error)
}
