package node

import (
	"context"
	"fmt"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/coordinator"
	"github.com/thunderdb/thunderdb/node/peer"
)

var _ peer.Handler = (*Node)(nil)

// Serve runs another node's call, as a replica or as the coordinator. It never forwards.
func (n *Node) Serve(ctx context.Context, call *peer.Call) {
	switch call.Lane {
	case peer.Messages, peer.Transactions:
		n.deliver(ctx, call)
		return
	case peer.ReplicaReads, peer.ReplicaWrites:
		n.replica.Serve(ctx, call)
		return
	}
	if err := n.router.checkWritable(); err != nil && call.Lane == peer.Writes { // The sender will try another replica.
		kv.FailAll(call.Results, peer.NotSent(fmt.Errorf("%s: %w: %w", n.cfg.Name, peer.ErrUnavailable, err)))
		return
	}
	n.coordinator.All(ctx, n.keeper.State(), call)
	// If a replica knows a newer ring, this node must fetch it before the sender asks it for that ring.
	_ = n.self.LearnFrom(ctx, coordinator.FirstStale(call.Results))
}

// Scan returns the local entries of a range of partitions, including tombstones and expired ones. Its errors
// are peer.ErrStale if the request names an old ring, kv.ErrNoScan, and the store's.
func (n *Node) Scan(ctx context.Context, req peer.ScanRequest) (peer.ScanPage, error) {
	return n.replica.Scan(ctx, req)
}
