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
	partition := a.s.Ring.Partition(key)
	if !a.s.Holds(c.n.id, partition) {
		c.n.replica.Promises.Drop(key) // its vote counts no more, and what it holds is deleted
		return nil
	}
	err = acceptors{n: c.n, s: a.s}.restamp(ctx, key)
	// A majority is tried first, because a removed replica may be up.
	if to, _ := topology.ReplicasOf(a.s, partition, 0, c.n.id); err != nil && ctx.Err() == nil && to.UseSurvivors(a.s) {
		return acceptors{n: c.n, s: a.s, survivors: true}.restamp(ctx, key)
	}
	return err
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
func (c coordinator) TakesPart() error { return c.n.monitor.TakesPart() }

// Expired returns how many expired entries the node has removed from its store since it started.
func (n *Node) Expired() int64 { return n.upkeep.Expired() }
