package node

import (
	"context"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/maintenance"
	"github.com/thunderdb/thunderdb/node/topology"
)

// coordinator is a node as maintenance needs it.
type coordinator struct{ n *Node }

var _ maintenance.Coordinator = coordinator{}

// Settle implements [maintenance.Coordinator].
func (c coordinator) Settle(ctx context.Context, key []byte) error {
	a, err := c.n.admit(ctx, 0, 0)
	if err != nil {
		return err
	}
	defer a.release()
	if !a.s.Holds(c.n.id, a.s.Ring.Partition(key)) {
		c.n.replica.Promises.Drop(key) // its vote counts no more, and what it holds is deleted
		return nil
	}
	return acceptors{c.n, a.s}.restamp(ctx, key)
}

// Purge implements [maintenance.Coordinator].
func (c coordinator) Purge(ctx context.Context, s *topology.State, refs []kv.Ref) (purged int) {
	ops, to := make([]kv.Op, len(refs)), make([]topology.ReplicaPlan, len(refs))
	for i, ref := range refs {
		ops[i] = kv.Op{Verb: kv.Purge, Entry: kv.Entry{Key: ref.Key, Version: ref.Version}}
		to[i], _ = topology.ReplicasOf(s, s.Ring.Partition(ref.Key), kv.All, c.n.id) // all always can be asked for
	}
	r := c.n.newRound(s, ops, to, nil)
	r.run(ctx)
	for i := range ops {
		if _, err := r.outcome(ctx, i); err == nil {
			purged++
		}
	}
	return purged
}

// TakesPart implements [maintenance.Coordinator].
func (c coordinator) TakesPart() error { return c.n.takesPart() }
