package origin

import (
	"context"

	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/txn/format"
	"github.com/thunderdb/thunderdb/txn/storage"
)

// The code in limit*.go decides how large a transaction may be.
//
// The executor's pool bounds every transaction. One above a base limit must also fit the other members, because any of
// them may have to receive it again or replay it.

const (
	baseArgBytes   = 32 << 20
	baseWriteBytes = 64 << 20
	baseKeys       = 100_000

	// maxArgBytes leaves space for other requests in a frame of the peer protocol, which has 64 MiB.
	maxArgBytes = 60 << 20
	// argCopies is how often arguments are in memory while a frame is received.
	argCopies = 4
	// keyCost is about the memory that a key takes in a background run, its merge and its write-back.
	keyCost = 2 << 10
)

// leastMemory completes the text of an error.
const leastMemory = "the limit for the member with the least memory"

// Limits is a node's knowledge of the limits. It is safe for concurrent use.
type Limits struct {
	Memory  *work.Pool
	Members *storage.Sender
}

// Cluster is what all members can take.
type Cluster struct {
	// capacity is the least work memory that a member has for one request.
	capacity int
}

// Cluster asks the members for their capacity.
func (l *Limits) Cluster(ctx context.Context) *Cluster {
	least := l.Memory.Capacity()
	for _, answer := range l.Members.AskAll(ctx, []byte{format.CapacityMessage}) {
		if answer.More() {
			least = min(least, answer.Int())
		}
	}
	return &Cluster{capacity: least}
}

// CheckArgs returns an error if a request's arguments are too large to send.
func (l *Limits) CheckArgs(ctx context.Context, size int) error {
	if size <= baseArgBytes {
		return nil
	}
	if size > maxArgBytes {
		return format.TooLarge("its arguments exceed the limit of %d MiB for a message between nodes", maxArgBytes>>20)
	}
	c := l.Cluster(ctx)
	if limit := max(baseArgBytes, c.capacity/argCopies); size > limit {
		return format.TooLarge("its arguments exceed the limit of %d MiB, %s", limit>>20, leastMemory)
	}
	return nil
}

// WithinBaseLimit reports whether any cluster accepts a run that uses so many keys and writes so many bytes.
func WithinBaseLimit(keys, written int) bool { return keys <= baseKeys && written <= baseWriteBytes }

// CheckRun returns an error if a run uses too many keys, or writes too many bytes.
func (c *Cluster) CheckRun(keys, written int) error {
	if limit := max(baseKeys, c.capacity/keyCost); keys > limit {
		return format.TooLarge("it uses more than %d keys, %s", limit, leastMemory)
	}
	if limit := max(baseWriteBytes, c.capacity); written > limit {
		return format.TooLarge("it writes more than %d MiB, %s", limit>>20, leastMemory)
	}
	return nil
}
