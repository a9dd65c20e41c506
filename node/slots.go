package node

import (
	"context"

	"github.com/thunderdb/thunderdb/internal/store/keyhash"
	"github.com/thunderdb/thunderdb/node/internal/census"
	"github.com/thunderdb/thunderdb/node/internal/keyspace"
	"github.com/thunderdb/thunderdb/node/internal/member"
)

// slotCounter counts the keys in Redis Cluster's hash slots.
type slotCounter struct{ cluster keyspace.SlotCounter }

func newSlotCounter(n *Node) *slotCounter {
	call := member.CallOf[census.SlotRequest, census.SlotCounts](census.SlotQuestion, n.replica.Answers()[census.SlotQuestion])
	return &slotCounter{keyspace.SlotCounter{Self: &n.self, Claims: requests{n}, Call: call}}
}

// CountSlots returns the exact number of keys of database 0 in a range of hash slots. It is meant for small
// databases. It fails while replicas differ or too many run release 0.6.0 or earlier, in which case List still
// works.
func (n *Node) CountSlots(ctx context.Context, slots keyhash.SlotRange) (KeyCount, error) {
	size, err := n.slots.cluster.Count(ctx, slots)
	return KeyCount(size), err
}
