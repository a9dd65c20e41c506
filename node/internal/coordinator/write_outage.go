package coordinator

import (
	"bytes"
	"context"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/topology"
)

// A write that reaches only a minority has an unknown outcome, and repair completes it after the outage. So while gossip
// shows no majority, a coordinator first checks that a quorum answers, with the probes of a pre-vote (prevote.go).
// If none does, the write fails before any replica has it. Gossip only decides whether to ask.

// failWithoutQuorum fails and removes the entries whose probes get no quorum, and returns the plans of the others.
// None of the entries may have been sent.
func (w *batchWrite) failWithoutQuorum(
	ctx context.Context, s *topology.State, plans []topology.ReplicaPlan, results []kv.Result,
) []topology.ReplicaPlan {
	var probes []kv.Op
	var probePlans []topology.ReplicaPlan
	var probed []int // For each probe, this is the index of the client's operation.
	for i := range w.ops {
		if key := w.ops[i].Key; w.c.expectsOutage(s, key, &plans[i]) {
			probes = append(probes, newProbe(bytes.Clone(key))) // A slow call outlives the write.
			probePlans = append(probePlans, plans[i])
			probed = append(probed, w.indexes[i])
		}
	}
	r := w.c.newRound(s, probes, probePlans, 0)
	r.run(ctx, notNew)
	for probe, index := range probed {
		if _, err := r.outcome(ctx, probe); err != nil {
			results[index] = kv.Result{Err: notSent(err)}
		}
	}

	var kept []int
	var keptPlans []topology.ReplicaPlan
	for i, index := range w.indexes {
		if results[index].Err == nil {
			kept = append(kept, i)
			keptPlans = append(keptPlans, plans[i])
		}
	}
	w.keepOnly(kept)
	return keptPlans
}

// expectsOutage reports whether gossip shows neither a majority of a key's replicas, nor as many as its write needs.
func (c *Coordinator) expectsOutage(s *topology.State, key []byte, plan *topology.ReplicaPlan) bool {
	if c.Self.QuorumUp(plan) {
		return false
	}
	majority := c.majorityPlan(s, key)
	return !c.Self.QuorumUp(&majority)
}
