// Package wiring names the methods that package node looks for in the parts that a server gives it. The exported
// interfaces of those parts cannot gain methods, so the node finds these by type assertion. Each implementation
// asserts its interface at compile time, so that a renamed method cannot silently turn a feature off.
package wiring

import (
	"context"
	"time"

	"github.com/thunderdb/thunderdb/internal/pubqueue"
	"github.com/thunderdb/thunderdb/internal/store/keyhash"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/ring"
)

// SlotCountUser is a transaction layer that needs the number of keys in Redis Cluster's hash slots. Count is
// node.KeyCount, which this package cannot import.
type SlotCountUser[Count any] interface {
	// CountSlotsWith is called once, when the layer is attached.
	CountSlotsWith(count func(context.Context, keyhash.SlotRange) (Count, error))
}

// SlowPeerUser is a transaction layer that avoids waiting for slow nodes.
type SlowPeerUser interface {
	// FindSlowPeersWith is called once, when the layer is attached.
	FindSlowPeersWith(isSlow func(name string) bool)
}

// DistanceUser is a transaction layer that adapts to the round trip between nodes.
type DistanceUser interface {
	// MeasureDistanceWith is called once, when the layer is attached.
	MeasureDistanceWith(usual func() time.Duration)
}

// Publisher is a transaction layer that can send Pub/Sub messages in commit order.
type Publisher interface {
	// Publications returns the layer's queue, or nil if it has none.
	Publications() *pubqueue.Queue
	// Updated is called when the node has applied a function as its key's coordinator. The key is still locked.
	Updated(change *kv.Change, answer []byte)
}

// ClientCounter is a transaction layer that sees all requests of the node's clients, including transactions.
type ClientCounter interface {
	// ClientRequests returns their number so far. It is called concurrently.
	ClientRequests() int64
}

// RecoveryObserver is a replica.Observer that also learns of recoveries, in which keys vanish without a write.
type RecoveryObserver interface {
	// Recovered is called at the end of a recovery.
	Recovered()
}

// JoinChecker is a topology.Pool that can tell if this node is unfit for a cluster.
type JoinChecker interface {
	// CheckJoin returns why the node must not join these members, or the error of ctx. It is called concurrently.
	CheckJoin(ctx context.Context, members []ring.Member) error
}
