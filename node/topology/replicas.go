package topology

import (
	"context"

	"github.com/thunderdb/thunderdb/node/internal/forecast"
	"github.com/thunderdb/thunderdb/node/internal/planner"
	"github.com/thunderdb/thunderdb/ring"
)

// MaxReplicas is the highest supported replication factor.
const MaxReplicas = planner.MaxReplicas

// SetReplicas changes the replication factor to a value from 1 to [MaxReplicas]. It returns once the new ring
// is decided, and the data is copied or deleted afterward. The error is ErrNoRing, ErrBusy, ErrBlocked,
// ErrTooFew, kv.ErrFull if the members lack space, or the error of ctx.
func (k *Keeper) SetReplicas(ctx context.Context, replicas int, opts ChangeOptions) error {
	if k.State() == nil {
		return ErrNoRing
	}
	return k.request(ctx, k.chooseProposer(), changeQuestion{Replicas: replicas}, opts)
}

// Plan describes the effect of changing the replication factor or the layout.
type Plan struct {
	Ring *ring.Ring // the resulting ring, which is the current one if nothing changes
	// Made and Dropped are the numbers of partition replicas that would be created and deleted.
	Made, Dropped int
}

// PlanReplicas returns what SetReplicas would do now. It has the same errors, but does not check the space.
func (k *Keeper) PlanReplicas(replicas int) (Plan, error) {
	return k.countMoves(planner.SetReplicas{Replicas: replicas})
}

// countMoves plans a change without checking space, and counts the replicas that it would create and delete.
func (k *Keeper) countMoves(intent planner.Intent) (Plan, error) {
	s := k.State()
	p, err := k.draft(s, intent)
	if err != nil {
		return Plan{}, err
	}
	if p.Empty() {
		return Plan{Ring: s.Ring}, nil
	}
	after, err := k.newRing(p.Record)
	if err != nil {
		return Plan{}, err
	}
	total := forecast.Sum(p.Nodes)
	return Plan{Ring: after, Made: total.Gained, Dropped: total.Dropped}, nil
}
