package node

import (
	"context"

	"github.com/thunderdb/thunderdb/internal/store/keyhash"
	"github.com/thunderdb/thunderdb/node/internal/census"
	"github.com/thunderdb/thunderdb/node/internal/keycount"
	"github.com/thunderdb/thunderdb/node/internal/member"
)

func newSlotCounter(n *Node) keycount.SlotCounter {
	call := member.CallOf[census.SlotRequest, census.SlotCounts](census.SlotQuestion, n.replica.Answers()[census.SlotQuestion])
	return keycount.SlotCounter{Self: &n.self, Claims: requests{n}, Call: call}
}

// CountSlots returns the exact number of keys of database 0 in a range of hash slots. It is meant for small
// databases. It fails while replicas differ, in which case List still works.
func (n *Node) CountSlots(ctx context.Context, slots keyhash.SlotRange) (KeyCount, error) {
	return n.slots.Count(ctx, slots)
}
