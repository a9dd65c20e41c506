package topology

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node/internal/levelhold"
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
	older := func(n membership.Node) bool { return up(n) && n.Levels.Supported < feature.Layouts }
	if slices.ContainsFunc(view.Nodes(), older) {
		return ring.Scattered
	}
	return ring.Grouped
}

// RequireLevelWith sets the function that makes this node require a feature level, durably. It is called before Run.
func (k *Keeper) RequireLevelWith(require func(context.Context, feature.Level) error) {
	k.require = require
}

// excludeOlderBuilds requires the feature level that the records need.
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
	s := k.State()
	if s == nil {
		return ErrNoRing
	}
	// This checks the feature level here too, because an older member would not understand the question.
	switch _, err := k.withLayout(s, layout); {
	case errors.Is(err, errNothing):
		return nil
	case err != nil:
		return err
	}
	return k.request(ctx, k.maker(), changeQuestion{Layout: &layout})
}

// PlanLayout returns what SetLayout would do now. It has the same errors, but does not check the space.
func (k *Keeper) PlanLayout(layout ring.Layout) (Plan, error) {
	return k.planChange(func(s *State) (ring.Record, error) { return k.withLayout(s, layout) })
}

// withLayout returns the next record, with another layout. The error is errNothing if the ring has that layout.
func (k *Keeper) withLayout(s *State, layout ring.Layout) (ring.Record, error) {
	if _, err := ring.ParseLayout(layout.String()); err != nil {
		return ring.Record{}, err
	}
	if newest := s.hardState.newest(); newest.Layout == layout && len(newest.Ungrouped) == 0 {
		return ring.Record{}, errNothing
	}
	if self, _ := k.pool.View().Find(k.cfg.Name); self.Levels.Enabled < feature.Layouts {
		return ring.Record{}, levelhold.Disabled("changing the layout", feature.Layouts, levelhold.Holders(s.Ring.Members(), k.pool.View()))
	}
	if err := k.free(s); err != nil {
		return ring.Record{}, err
	}
	return next(s.Live, change{layout: &layout})
}

// pruneUngrouped drops the names that are no longer those of members.
func pruneUngrouped(r *ring.Record) {
	r.Ungrouped = slices.DeleteFunc(r.Ungrouped, func(name string) bool {
		return !slices.ContainsFunc(r.Members, func(m ring.Member) bool { return m.Name == name })
	})
}
