package topology

import (
	"context"
	"fmt"
	"slices"

	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node/internal/planner"
	"github.com/thunderdb/thunderdb/ring"
)

// A build below feature.Layouts ignores a record's layout, and would compute the wrong table. These
// rules keep every record that names a layout away from such builds:
//
//  1. A new cluster gets a layout only if all nodes that are up support it.
//  2. An existing cluster changes its layout only once the level is enabled.
//  3. A node requires the level before it saves or publishes such a record. From then on it refuses
//     older peers, and older builds refuse its store.

// firstLayout returns the layout for a cluster that is bootstrapped now.
func firstLayout(view *membership.View) ring.Layout {
	older := func(n membership.Node) bool { return planner.Up(n) && n.Levels.Supported < feature.Layouts }
	if slices.ContainsFunc(view.Nodes(), older) {
		return ring.Scattered
	}
	return ring.Grouped
}

// excludeOlderBuilds makes this node require feature.Layouts if any record has a layout other than Scattered.
func (k *Keeper) excludeOlderBuilds(ctx context.Context, records []ring.Record) error {
	namesLayout := func(r ring.Record) bool { return r.Layout != ring.Scattered }
	if k.require == nil || !slices.ContainsFunc(records, namesLayout) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, saveTimeout)
	defer cancel()
	if err := k.require(ctx, feature.Layouts); err != nil {
		return fmt.Errorf("require feature level %d for the ring's layout: %w", feature.Layouts, err)
	}
	return nil
}

// SetLayout changes the ring's layout, and groups any ungrouped members. It returns once that is
// decided; the data moves afterwards. The error is feature.ErrDisabled, or one of [Keeper.SetReplicas].
func (k *Keeper) SetLayout(ctx context.Context, layout ring.Layout) error {
	// This checks the feature level here too, because an older member would not understand the question.
	if p, err := k.draft(k.State(), planner.SetLayout{Layout: layout}); err != nil || p.Empty() {
		return err
	}
	return k.request(ctx, k.chooseProposer(), changeQuestion{Layout: &layout})
}

// PlanLayout returns what SetLayout would do now. It has the same errors, but does not check the space.
func (k *Keeper) PlanLayout(layout ring.Layout) (Plan, error) {
	return k.countMoves(planner.SetLayout{Layout: layout})
}
