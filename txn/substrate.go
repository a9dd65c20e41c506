package txn

import (
	"context"
	"time"

	"github.com/thunderdb/thunderdb/internal/evict"
	"github.com/thunderdb/thunderdb/internal/vocab/slowness"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/ring"
)

// Substrate is the node that a Layer runs on; see [node.Substrate].
type Substrate interface {
	DoAll(ctx context.Context, ops []kv.Op) []kv.Result
	List(ctx context.Context, req node.ListRequest) (node.Page, error)
	ScanRange(ctx context.Context, keys kv.Ranges, order node.Order, want int) (node.RangePage, error)
	GCThreshold(ctx context.Context) (int64, error)
	Peek(ctx context.Context, key []byte) (kv.Entry, error)
	Now() int64
	PinTombstones() (since int64, release func())
	Name() string
	Room() (free, total int64)
	Enabled() error
	Members() []string
	Replicas(key []byte) []string
	Send(ctx context.Context, name string, urgent bool, message []byte) ([]byte, error)
	SendOn(ctx context.Context, name string, channel uint8, message []byte) ([]byte, error)
	Ring() *ring.Ring
	AdvanceClock(to uint64) uint64
	MajorityUp(key []byte) bool
	Immediate() bool
	Slowness() *slowness.Verdict
	NoteLongWork()
	Cache() evict.Cache
	Evicted(key []byte)
	WriteLatency() time.Duration
	CountRequests(ops int, began time.Time)
}

var _ Substrate = node.Substrate{}

// attachedNode is a Substrate with what the layer derives from it.
type attachedNode struct {
	Substrate
	distance func() time.Duration // It may be nil.
}

// Slow reports whether the node is much slower than its peers.
func (n *attachedNode) Slow() bool { return n.Slowness() != nil }

// Evicting returns the node's store, or nil unless that may evict at the moment.
func (n *attachedNode) Evicting() evict.Cache {
	if c := n.Cache(); c != nil && c.Scope() != evict.NoKeys {
		return c
	}
	return nil
}
