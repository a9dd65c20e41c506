package coordinator

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/quorum"
	"github.com/thunderdb/thunderdb/node/topology"
)

// A replica keeps a promise in memory until it stores the entry. During a bulk load, a full replica would thus
// keep one for each record that only the others store. So a load asks for no promise from a store that is low on
// space, unless the quorum needs it. To Paxos, that is a lost message. The store is still offered the entry.

// sparingPatience is how long the other replicas have to answer before those stores are asked too.
const sparingPatience = time.Second

// runPrepare runs a prepare round.
func (a acceptors) runPrepare(ctx context.Context, ops []kv.Op) *round {
	if !a.sparesLowStores || !a.c.Space.AnyLow() {
		return a.runRound(ctx, ops, notNew)
	}
	r := a.c.newRound(a.s, ops, a.plansOf(ops), 0)
	for i := range ops {
		r.tallies[i].set(a.c.dispensableLowStores(&r.plans[i]), unsent)
	}
	waiting, giveUp := context.WithCancel(ctx)
	defer giveUp()
	timer := time.AfterFunc(sparingPatience, giveUp)
	defer timer.Stop()
	r.run(waiting, notNew)
	for i := range ops {
		votes := r.snapshot(i)
		if showsOutage(&votes) && ctx.Err() == nil { // The quorum needs them after all. A promise may be given twice.
			return a.runRound(ctx, ops, notNew)
		}
	}
	return r
}

// dispensableLowStores returns replicas that are low on space, and without which the responsive ones still form a
// quorum. It prefers the fullest.
func (c *Coordinator) dispensableLowStores(plan *topology.ReplicaPlan) (dispensable quorum.Mask) {
	type lowStore struct {
		replica int
		free    int64
	}
	var low []lowStore
	var absent quorum.Mask
	for at, m := range plan.Members {
		if free, isLow := c.Space.Remaining(m.Storage); isLow {
			low = append(low, lowStore{replica: at, free: free})
		}
		if !c.Self.Up(m) || c.Transport.suspects(m) {
			absent = absent.With(at)
		}
	}
	slices.SortFunc(low, func(a, b lowStore) int { return cmp.Compare(a.free, b.free) })
	for _, store := range low {
		if more := dispensable.With(store.replica); !plan.Write.Lost(more | absent) {
			dispensable = more
		}
	}
	return dispensable
}
