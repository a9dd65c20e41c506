package node

import (
	"context"

	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

// LayoutPlan is the effect of changing the ring's layout.
type LayoutPlan struct {
	From, To ring.Layout
	// Changes is false if there is nothing to do. It is true for equal layouts if some members are ungrouped.
	Changes bool
	// Moved counts the partition replicas that go to another member, and BytesToCopy estimates their size.
	Moved       int
	BytesToCopy int64
}

// PlanLayout returns what SetLayout would change now. Its errors are those of SetLayout, except for kv.ErrFull;
// see Preview.
func (n *Node) PlanLayout(ctx context.Context, layout ring.Layout) (LayoutPlan, error) {
	s, err := n.self.State()
	if err != nil {
		return LayoutPlan{}, err
	}
	plan, err := n.admin.PlanLayout(layout)
	if err != nil {
		return LayoutPlan{}, err
	}
	total, err := n.admin.Estimate(ctx, plan, topology.Intent{Layout: &layout})
	if err != nil {
		return LayoutPlan{}, err
	}
	return LayoutPlan{
		From:        s.Ring.Record().Layout,
		To:          layout,
		Changes:     plan.Ring.Version() != s.Version(),
		Moved:       plan.Made,
		BytesToCopy: total.Receives,
	}, nil
}

// SetLayout changes the ring's layout, and returns once the cluster has agreed. Status shows the progress. It
// fails with kv.ErrFull if a member lacks the space for the rebalance. Its other errors are those of SetReplicas.
func (n *Node) SetLayout(ctx context.Context, layout ring.Layout, opts ChangeOptions) error {
	return n.admin.SetLayout(ctx, layout, opts)
}
