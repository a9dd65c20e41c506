package assembly

import (
	"context"

	"github.com/thunderdb/thunderdb/internal/service"
	"github.com/thunderdb/thunderdb/internal/store/keyhash"
	"github.com/thunderdb/thunderdb/internal/txn"
	"github.com/thunderdb/thunderdb/internal/wiring"
	"github.com/thunderdb/thunderdb/node"
)

// nodeLayer is the node's transaction layer. It also receives the function that counts hash slots, which is not
// part of the node's public API.
type nodeLayer struct {
	*txn.Layer
	process *Process
}

var (
	_ wiring.SlotCountUser[node.KeyCount] = nodeLayer{}
	_ wiring.SlowPeerUser                 = nodeLayer{}
	_ wiring.DistanceUser                 = nodeLayer{}
	_ wiring.Publisher                    = nodeLayer{}
	_ wiring.ClientCounter                = nodeLayer{}
)

// CountSlotsWith is called by node.Node.Attach.
func (l nodeLayer) CountSlotsWith(count func(context.Context, keyhash.SlotRange) (node.KeyCount, error)) {
	l.process.CountSlots = count
}

var _ service.SlotCounter = (*backend)(nil)

// CountSlots implements service.SlotCounter.
func (b *backend) CountSlots(ctx context.Context, slots keyhash.SlotRange) (node.KeyCount, error) {
	return b.process.CountSlots(ctx, slots)
}
