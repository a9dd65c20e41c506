package topology

import (
	"context"

	"github.com/thunderdb/thunderdb/node/internal/forecast"
	"github.com/thunderdb/thunderdb/node/internal/planner"
	"github.com/thunderdb/thunderdb/ring"
)

// MaxReplicas is the largest number of replicas that a cluster may be given.
const MaxReplicas = planner.MaxReplicas

// SetReplicas changes how many replicas each partition has, 1 to MaxReplicas. It returns when
// that is decided; the replicas are made or given up after that. The error is ErrNoRing,
// ErrBusy, ErrBlocked, ErrTooFew, kv.ErrFull if the change does not fit, or that of ctx.
func (k *Keeper) SetReplicas(ctx context.Context, replicas int) error {
	if k.State() == nil {
		return ErrNoRing
	}
	return k.request(ctx, k.maker(), changeQuestion{Replicas: replicas})
}

// Plan is what another number of replicas, or another layout, would change.
type Plan struct {
	Ring *ring.Ring // the next one, or the present one if nothing changes
	// Made and Dropped is how many copies of partitions come to members, and how many
	// they give up.
	Made, Dropped int
}

// PlanReplicas returns what SetReplicas would do now. It has the same errors, but does not check the space.
func (k *Keeper) PlanReplicas(replicas int) (Plan, error) {
	return k.countMoves(planner.SetReplicas{Replicas: replicas})
}

// countMoves returns the draft of an intent as a Plan.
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
