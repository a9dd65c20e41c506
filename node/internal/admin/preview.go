package admin

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/node/internal/forecast"
	"github.com/thunderdb/thunderdb/node/topology"
)

// All sizes of a topology change come from package forecast: in a preview, in a confirmation and in the status.

// Preview forecasts a change, or returns the reason why it would be refused.
func (a *Admin) Preview(ctx context.Context, change topology.Intent) (forecast.Forecast, error) {
	_, err := a.self.State()
	switch {
	case err != nil:
	case change.Layout != nil:
		_, err = a.PlanLayout(*change.Layout)
	case change.Force:
		err = a.recovery.CheckWritable(ctx)
	}
	if err != nil {
		return forecast.Forecast{}, err
	}
	return a.self.Keeper.Preview(ctx, change)
}

// Estimate returns the totals of a change's preview. They are zero if its plan moves nothing, even during a rebalance.
func (a *Admin) Estimate(ctx context.Context, plan topology.Plan, change topology.Intent) (forecast.Total, error) {
	if plan.Made+plan.Dropped == 0 {
		return forecast.Total{}, nil
	}
	f, err := a.self.Keeper.Preview(ctx, change)
	return forecast.Sum(f.Nodes), err
}

// statusTimeout bounds how long the status waits for the stores' reports. One replica of a partition is enough.
const statusTimeout = 500 * time.Millisecond

// rebalanceSize caches the size of the rebalance in progress.
type rebalanceSize struct {
	rounds singleflight.Group
	last   atomic.Pointer[sizedRebalance]
}

type sizedRebalance struct {
	from, to uint64
	bytes    int64
}

// BytesToMove returns the size of the rebalance in progress, or 0. It measures the stores once for each rebalance.
func (a *Admin) BytesToMove(ctx context.Context, s *topology.State) int64 {
	sized := sizedRebalance{from: s.Read.Version(), to: s.Version()}
	if sized.from == sized.to {
		return 0
	}
	if last := a.moving.last.Load(); last != nil && last.from == sized.from && last.to == sized.to {
		return last.bytes
	}
	bytes, _, _ := a.moving.rounds.Do(fmt.Sprint(sized.from, sized.to), func() (any, error) {
		// The result is shared with other callers, so this one cannot cancel it.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), timelimit.Of(statusTimeout))
		defer cancel()
		sized.bytes = forecast.RebalanceSize(s.Read, s.Ring, a.gauge.all(ctx))
		if sized.bytes > 0 { // Otherwise the replicas may just have been too slow.
			a.moving.last.Store(&sized)
		}
		return sized.bytes, nil
	})
	return bytes.(int64)
}
