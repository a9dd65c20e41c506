package node

import (
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/member"
	"github.com/thunderdb/thunderdb/node/internal/retention"
	"github.com/thunderdb/thunderdb/node/internal/space"
	"github.com/thunderdb/thunderdb/node/quorum"
	"github.com/thunderdb/thunderdb/node/topology"
)

// writeThrottle decides which writes wait for tombstone collection. It is safe for concurrent use.
type writeThrottle struct {
	self      *member.Self
	retention *retention.Policy
	space     *space.Tracker
}

// delays reports whether an operation should wait for tombstone collection. That applies to writes of values if
// tombstones take too much space in this node's store, or on so many of the key's replicas that the others
// cannot form a quorum.
func (t *writeThrottle) delays(op *kv.Op) bool {
	if op.Verb != kv.Put && op.Verb != kv.Update {
		return false
	}
	if t.retention.Crowded() {
		return true
	}
	s := t.self.Keeper.State()
	if !t.space.AnyLow() || s == nil {
		return false
	}
	plan, err := topology.ReplicasOf(s, s.Ring.Partition(op.Key), op.Need, t.self.ID)
	if err != nil {
		return false // The coordinator reports it.
	}
	var down, crowded quorum.Mask
	for at, m := range plan.Members {
		switch {
		case !t.self.Up(m):
			down = down.With(at)
		case at != plan.Self && t.space.IsCrowded(m.Storage):
			crowded = crowded.With(at)
		}
	}
	return plan.Write.Lost(down|crowded) && !plan.Write.Lost(down)
}

func (t *writeThrottle) delaysAny(ops []kv.Op) bool {
	for i := range ops {
		if t.delays(&ops[i]) {
			return true
		}
	}
	return false
}
