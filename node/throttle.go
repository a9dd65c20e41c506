package node

import (
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/quorum"
	"github.com/thunderdb/thunderdb/node/topology"
)

// needsCrowdedStore reports whether an operation should wait for tombstone collection. It does if it may store a
// value, and tombstones crowd this node's store, or so many of the key's replicas that the rest are no quorum.
func (n *Node) needsCrowdedStore(op *kv.Op) bool {
	if op.Verb != kv.Put && op.Verb != kv.Update {
		return false
	}
	if n.retention.Crowded() {
		return true
	}
	s := n.keeper.State()
	if !n.space.AnyLow() || s == nil {
		return false
	}
	plan, err := topology.ReplicasOf(s, s.Ring.Partition(op.Key), op.Need, n.id)
	if err != nil {
		return false // The coordinator reports it.
	}
	var down, crowded quorum.Mask
	for at, m := range plan.Members {
		switch {
		case !n.self.Up(m):
			down = down.With(at)
		case at != plan.Self && n.space.IsCrowded(m.Storage):
			crowded = crowded.With(at)
		}
	}
	return plan.Write.Lost(down|crowded) && !plan.Write.Lost(down)
}

func (n *Node) anyNeedsCrowdedStore(ops []kv.Op) bool {
	for i := range ops {
		if n.needsCrowdedStore(&ops[i]) {
			return true
		}
	}
	return false
}
