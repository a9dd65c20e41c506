package node

import (
	"context"

	"github.com/thunderdb/thunderdb/internal/store/keyhash"
	"github.com/thunderdb/thunderdb/node/internal/census"
	"github.com/thunderdb/thunderdb/node/internal/keycount"
	"github.com/thunderdb/thunderdb/node/internal/member"
	"github.com/thunderdb/thunderdb/node/internal/replica"
)

func newSlotCounter(n *Node) keycount.SlotCounter {
	return keycount.SlotCounter{
		Self: &n.self, Claims: requests{n},
		Broadcaster: member.Broadcaster[census.SlotRequest, census.SlotCounts]{Question: replica.SlotQuestion, Serve: n.replica.CountSlots},
	}
}

// CountSlots returns the exact number of keys of database 0 in a range of hash slots. It is meant for small
// databases. It fails while replicas differ, in which case List still works.
func (n *Node) CountSlots(ctx context.Context, slots keyhash.SlotRange) (KeyCount, error) {
	return n.slots.Count(ctx, slots)
}
