package node

import (
	"context"

	"github.com/thunderdb/thunderdb/internal/base/hashslot"
	"github.com/thunderdb/thunderdb/node/internal/keycount"
)

// CountSlots returns the exact number of keys of database 0 in a range of Redis Cluster's hash slots. It is for the
// server's cluster ports, and for small databases. It fails while replicas differ or too many run 0.6.0 or earlier,
// in which case List still works.
func (n *Node) CountSlots(ctx context.Context, slots hashslot.Range) (KeyCount, error) {
	size, err := slotCounterOf(n).Count(ctx, slots)
	return KeyCount(size), err
}

func slotCounterOf(n *Node) *keycount.SlotCounter {
	c := &keycount.SlotCounter{Self: &n.self, Claims: requests{n}}
	c.Question = keycount.SlotQuestion
	c.Serve = n.replica.CountSlots
	return c
}
