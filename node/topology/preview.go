package topology

import (
	"context"

	"github.com/thunderdb/thunderdb/node/internal/forecast"
	"github.com/thunderdb/thunderdb/node/internal/planner"
	"github.com/thunderdb/thunderdb/ring"
)

// Intent is a topology change to preview. At most one of Leave, Forget, Replicas and Layout is set. If none is,
// the change includes the nodes that wait to join, and the pending weights and zones.
type Intent struct {
	// Leave decommissions this node.
	Leave bool
	// Forget names a member to remove, and Force is as in [Keeper.Forget].
	Forget   string
	Force    bool
	Replicas int
	Layout   *ring.Layout
	// Nodes adds nodes or changes members. Together with Forget, it previews a replacement.
	Nodes []NodeIntent
}

// NodeIntent is a node with the settings that it would be started with. Zero values keep the current settings.
type NodeIntent struct {
	Name   string
	Weight int
	Zone   *string
	// Capacity is the size of its store in bytes.
	Capacity int64
}

// preview converts the Intent into the planner's form. storage is this node's storage ID.
func (in *Intent) preview(storage uint64) planner.Preview {
	var assumed []planner.Assumption
	for _, n := range in.Nodes {
		assumed = append(assumed, planner.Assumption(n))
	}
	switch {
	case in.Leave:
		return planner.Preview{Of: planner.Leave{Storage: storage}, Assume: assumed}
	case in.Replicas != 0:
		return planner.Preview{Of: planner.SetReplicas{Replicas: in.Replicas}, Assume: assumed}
	case in.Layout != nil:
		return planner.Preview{Of: planner.SetLayout{Layout: *in.Layout}, Assume: assumed}
	case in.Forget != "":
		return planner.Preview{Of: planner.Forget{Name: in.Forget, Force: in.Force}, Assume: assumed}
	}
	return planner.Preview{Of: planner.Pending{}, Assume: assumed}
}

// Preview forecasts a change without making it. It returns the errors of the change itself, but a lack of space is
// reported in the forecast.
func (k *Keeper) Preview(ctx context.Context, in Intent) (forecast.Forecast, error) {
	s := k.State()
	if s == nil {
		return forecast.Forecast{}, ErrNoRing
	}
	preview := in.preview(k.cfg.Storage)
	p, err := k.plan(ctx, s, k.pool.View(), preview)
	return p.Forecast, nameMember(preview.Of, err)
}
