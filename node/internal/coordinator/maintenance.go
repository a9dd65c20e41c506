package coordinator

import (
	"context"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/topology"
)

// Settle implements [maintenance.Coordinator].
func (n *Coordinator) Settle(ctx context.Context, key []byte) error {
	a, err := n.admit(ctx, 0, 0)
	if err != nil {
		return err
	}
	defer a.release()
	partition := a.s.Ring.Partition(key)
	if !a.s.Holds(n.Self.ID, partition) {
		n.Replica.Promises.Drop(key) // its vote counts no more, and what it holds is deleted
		return nil
	}
	err = acceptors{n: n, s: a.s}.restamp(ctx, key)
	// A majority is tried first, because a removed replica may be up.
	if to, _ := topology.ReplicasOf(a.s, partition, 0, n.Self.ID); err != nil && ctx.Err() == nil && to.UseSurvivors(a.s) {
		return acceptors{n: n, s: a.s, survivors: true}.restamp(ctx, key)
	}
	return err
}

// Purge implements [maintenance.Coordinator].
func (n *Coordinator) Purge(ctx context.Context, s *topology.State, refs []kv.Ref) (purged int) {
	ops, to := make([]kv.Op, len(refs)), make([]topology.ReplicaPlan, len(refs))
	for i, ref := range refs {
		ops[i] = kv.Op{Verb: kv.Purge, Entry: kv.Entry{Key: ref.Key, Version: ref.Version}}
		to[i], _ = topology.ReplicasOf(s, s.Ring.Partition(ref.Key), kv.All, n.Self.ID) // all always can be asked for
	}
	r := n.newRound(s, ops, to, 0)
	r.run(ctx, notNew)
	for i := range ops {
		if _, err := r.outcome(ctx, i); err == nil {
			purged++
		}
	}
	return purged
}
