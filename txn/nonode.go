package txn

import (
	"cmp"
	"context"
	"time"

	"github.com/thunderdb/thunderdb/internal/evict"
	"github.com/thunderdb/thunderdb/internal/vocab/slowness"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/ring"
)

// NoNode is the Substrate of a layer without a node, and a base for partial substrates. It has no keys and no members,
// and every method that can fail returns the error of Enabled.
type NoNode struct{ reason error }

var _ Substrate = NoNode{}

// Enabled returns why there is no node. For the zero value, that is node.ErrNotReady.
func (n NoNode) Enabled() error { return cmp.Or(n.reason, node.ErrNotReady) }

// DoAll fails every operation.
func (n NoNode) DoAll(_ context.Context, ops []kv.Op) []kv.Result {
	results := make([]kv.Result, len(ops))
	kv.FailAll(results, n.Enabled())
	return results
}

// List fails.
func (n NoNode) List(context.Context, node.ListRequest) (node.Page, error) {
	return node.Page{}, n.Enabled()
}

// ScanRange fails.
func (n NoNode) ScanRange(context.Context, kv.Ranges, node.Order, int) (node.RangePage, error) {
	return node.RangePage{}, n.Enabled()
}

// GCThreshold fails.
func (n NoNode) GCThreshold(context.Context) (int64, error) { return 0, n.Enabled() }

// Peek fails.
func (n NoNode) Peek(context.Context, []byte) (kv.Entry, error) { return kv.Entry{}, n.Enabled() }

// Send fails without sending.
func (n NoNode) Send(context.Context, string, bool, []byte) ([]byte, error) {
	return nil, peer.NotSent(n.Enabled())
}

// SendOn fails without sending.
func (n NoNode) SendOn(context.Context, string, uint8, []byte) ([]byte, error) {
	return nil, peer.NotSent(n.Enabled())
}

// Now returns the system's time.
func (NoNode) Now() int64 { return time.Now().UnixMilli() }

// PinTombstones pins nothing.
func (NoNode) PinTombstones() (since int64, release func()) { return 0, func() {} }

// Name returns "".
func (NoNode) Name() string { return "" }

// Room returns zeros, which mean that the capacity is unknown.
func (NoNode) Room() (free, total int64) { return 0, 0 }

// Members returns nil.
func (NoNode) Members() []string { return nil }

// Replicas returns nil.
func (NoNode) Replicas([]byte) []string { return nil }

// Ring returns nil.
func (NoNode) Ring() *ring.Ring { return nil }

// AdvanceClock returns its argument.
func (NoNode) AdvanceClock(to uint64) uint64 { return to }

// MajorityUp returns true.
func (NoNode) MajorityUp([]byte) bool { return true }

// Immediate returns false.
func (NoNode) Immediate() bool { return false }

// Slowness returns nil.
func (NoNode) Slowness() *slowness.Verdict { return nil }

// NoteLongWork does nothing.
func (NoNode) NoteLongWork() {}

// Cache returns nil.
func (NoNode) Cache() evict.Cache { return nil }

// Evicted does nothing.
func (NoNode) Evicted([]byte) {}

// WriteLatency returns 0.
func (NoNode) WriteLatency() time.Duration { return 0 }

// CountRequests does nothing.
func (NoNode) CountRequests(int, time.Time) {}
