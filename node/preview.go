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
