package topology

import (
	"context"
	"errors"
	"fmt"

	"github.com/thunderdb/thunderdb/ring"
)

// MaxReplicas is the largest number of replicas that a cluster may be given.
const MaxReplicas = 7

// SetReplicas changes how many replicas each partition has, 1 to MaxReplicas. It returns when
// that is decided; the replicas are made or given up after that. The error is ErrNoRing,
// ErrBusy, ErrBlocked, ErrTooFew, kv.ErrFull if the change does not fit, or that of ctx.
func (k *Keeper) SetReplicas(ctx context.Context, replicas int) error {
	if k.State() == nil {
		return ErrNoRing
	}
	return k.request(ctx, k.maker(), changeQuestion{Replicas: replicas})
}

// withReplicas returns the next record, with another number of replicas. The error is
// errNothing if the ring has that number.
func (k *Keeper) withReplicas(s *State, replicas int) (ring.Record, error) {
	if replicas < 1 || replicas > MaxReplicas {
		return ring.Record{}, fmt.Errorf("%d replicas: want 1 to %d", replicas, MaxReplicas)
	}
	if s.hardState.newest().Replicas == replicas {
		return ring.Record{}, errNothing
	}
	if err := k.free(s); err != nil {
		return ring.Record{}, err
	}
	return next(s.Live, change{replicas: replicas})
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
	return k.planChange(func(s *State) (ring.Record, error) { return k.withReplicas(s, replicas) })
}

// planChange returns the effect of the record that build returns.
func (k *Keeper) planChange(build func(*State) (ring.Record, error)) (Plan, error) {
	s := k.State()
	if s == nil {
		return Plan{}, ErrNoRing
	}
	record, err := build(s)
	if errors.Is(err, errNothing) {
		return Plan{Ring: s.Ring}, nil
	}
	if err != nil {
		return Plan{}, err
	}
	after, err := ring.New(record)
	if err != nil {
		return Plan{}, err
	}
	out := Plan{Ring: after}
	for _, m := range after.Members() {
		made, dropped := moved(m.Storage, s.Live, []*ring.Ring{after})
		out.Made, out.Dropped = out.Made+len(made), out.Dropped+len(dropped)
	}
	return out, nil
}
