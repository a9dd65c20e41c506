package node

import (
	"context"

	"github.com/thunderdb/thunderdb/node/topology"
)

// ErrNotCancellable is returned by [Node.CancelRebalance] if no rebalance is in progress, or it cannot be undone.
var ErrNotCancellable = topology.ErrNotCancellable

// CancelRebalance undoes the rebalance in progress. Once the cluster has agreed, it returns sentences that
// describe the effects to an operator. Its errors are ErrNotCancellable, ErrTooFew, ErrBusy,
// peer.ErrLate, ErrNotReady and ctx.Err.
func (n *Node) CancelRebalance(ctx context.Context) (effects []string, err error) {
	return n.admin.Cancel(ctx)
}
