package service

import (
	"context"

	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

// These are the administrative methods of a *node.Node that the exported interface httpapi.Node cannot require.

// Canceller is a Node that can undo a rebalance; see [node.Node.CancelRebalance].
type Canceller interface {
	CancelRebalance(ctx context.Context) (effects []string, err error)
}

// LayoutChanger is a Node that can change the ring's layout; see [node.Node.SetLayout].
type LayoutChanger interface {
	PlanLayout(ctx context.Context, layout ring.Layout) (node.LayoutPlan, error)
	SetLayout(ctx context.Context, layout ring.Layout) error
}

// Previewer is a Node that can forecast topology changes.
type Previewer interface {
	Preview(ctx context.Context, change topology.Intent) (node.Forecast, error)
}

// Recoverer is a Node that supports recovery. A node that is still opening its store does not.
type Recoverer interface {
	Recover(ctx context.Context, force bool) error
}

var (
	_ Canceller     = (*node.Node)(nil)
	_ LayoutChanger = (*node.Node)(nil)
	_ Previewer     = (*node.Node)(nil)
	_ Recoverer     = (*node.Node)(nil)
)
