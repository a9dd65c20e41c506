package coordinator

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/thunderdb/thunderdb/kv"
)

// A prepare round without a quorum still leaves promises on the replicas that answer. If clients keep retrying, those
// promises overtake every rewrite by survivors or by a repair, although only that rewrite can bring the quorum back.
// So after such a failure, a coordinator first checks that a quorum answers, like a candidate in Raft's pre-vote.

// outages is the set of partitions whose last prepare round had no quorum. It is safe for concurrent use.
type outages struct {
	count      atomic.Int32 // It spares the usual case a lookup.
	partitions sync.Map
}

func (o *outages) empty() bool { return o.count.Load() == 0 }

func (o *outages) has(partition int) bool {
	_, found := o.partitions.Load(partition)
	return found
}

func (o *outages) add(partition int) {
	if _, found := o.partitions.LoadOrStore(partition, nil); !found {
		o.count.Add(1)
	}
}

func (o *outages) remove(partition int) {
	if _, found := o.partitions.LoadAndDelete(partition); found {
		o.count.Add(-1)
	}
}

// showsOutage reports whether a prepare round that has failed would have had no quorum without competitors either.
func showsOutage(votes *tally) bool {
	absent := votes.inAny(1<<unsent | 1<<unknown)
	if !votes.decided { // It has timed out.
		absent |= votes.in(pending)
	}
	return votes.plan.Write.Lost(absent)
}

// newProbe returns the withdrawal of a ballot that nobody has used. It changes no replica.
func newProbe(key []byte) kv.Op {
	return kv.Op{Verb: kv.Withdraw, Entry: kv.Entry{Key: key, Version: kv.Version{Time: 1, Node: 1}}}
}

// PreVote implements [caspaxos.Replicas].
func (a acceptors) PreVote(ctx context.Context, ops []kv.Op) []error {
	if a.c.outages.empty() {
		return nil
	}
	var probes []kv.Op
	var indexes []int
	for i := range ops {
		if a.c.outages.has(a.s.Ring.Partition(ops[i].Key)) {
			probes = append(probes, newProbe(ops[i].Key))
			indexes = append(indexes, i)
		}
	}
	if len(probes) == 0 {
		return nil
	}
	a.inviteDamaged(probes)
	r := a.runRound(ctx, probes, notNew)
	errs := make([]error, len(ops))
	for probe, i := range indexes {
		_, err := r.outcome(ctx, probe)
		errs[i] = notSent(err)
		if err == nil && a.hasUsualQuorums() {
			a.c.outages.remove(a.s.Ring.Partition(ops[i].Key))
		}
	}
	return errs
}
