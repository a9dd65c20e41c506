package node

import (
	"context"

	"github.com/thunderdb/thunderdb/node/internal/forecast"
	"github.com/thunderdb/thunderdb/node/topology"
)

// Forecast is the estimated effect of a topology change: what each node receives, how full it gets, and which
// failures the cluster then tolerates.
type Forecast = forecast.Forecast

// Preview forecasts a topology change without making it. It returns the errors of the change itself, but a lack
// of space is reported in the forecast.
func (n *Node) Preview(ctx context.Context, change topology.Intent) (Forecast, error) {
	return n.admin.Preview(ctx, change)
}

// IgnoreSpace returns a context under which Leave, Forget, SetReplicas and SetLayout begin a change even if the
// members lack space for it. Otherwise they reject it with kv.ErrFull.
func IgnoreSpace(ctx context.Context) context.Context { return topology.IgnoreSpace(ctx) }
