package node

import (
	"cmp"
	"context"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/topology"
)

// maintenanceCalls lets package maintenance call the coordinator. It goes through the node because the
// coordinator is created after the Maintenance.
type maintenanceCalls struct{ n *Node }

// Settle implements [maintenance.Coordinator].
func (m maintenanceCalls) Settle(ctx context.Context, key []byte) error {
	return m.n.coordinator.Settle(ctx, key)
}

// Purge implements [maintenance.Coordinator].
func (m maintenanceCalls) Purge(ctx context.Context, s *topology.State, refs []kv.Ref) (int, error) {
	return m.n.coordinator.Purge(ctx, s, refs)
}

// TakesPart implements [maintenance.Coordinator]. Until the migration ends, an older release may open the store again. It
// may know neither marks nor early collection, so all tombstones must stay.
func (m maintenanceCalls) TakesPart() error {
	return cmp.Or(m.n.levels.BelowFloor(), m.n.monitor.TakesPart())
}

// Spread implements [maintenance.Spreader].
func (m maintenanceCalls) Spread(ctx context.Context, key []byte, urgent bool) (settle bool, err error) {
	return m.n.coordinator.Spread(ctx, key, urgent)
}
