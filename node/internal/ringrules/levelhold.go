package ringrules

import (
	"fmt"
	"slices"

	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/internal/vocab/remedy"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/ring"
)

// This file describes an operator's hold on the feature level, for errors and for the cluster's status.
// A member.Negotiator enforces the hold.

// LevelHolders returns the sorted names of the members and running nodes that hold the level.
func LevelHolders(members []ring.Member, view *membership.View) []string {
	var names []string
	for _, node := range view.Nodes() {
		isNode := func(m ring.Member) bool { return m.Name == node.Name }
		if node.Levels.Held && (node.Status != membership.Down || slices.ContainsFunc(members, isNode)) {
			names = append(names, node.Name)
		}
	}
	slices.Sort(names)
	return names
}

// HoldRemedy says how to end the hold.
func HoldRemedy(holders []string) string {
	return fmt.Sprintf("restart %s without THUNDERDB_HOLD_FEATURE_LEVEL (--hold-feature-level)", remedy.ListNames(holders))
}

// DisabledError returns feature.ErrDisabled for an operation, what, that needs a level. holders may be empty.
func DisabledError(what string, level feature.Level, holders []string) error {
	err := fmt.Errorf("%w: %s needs feature level %d on every member", feature.ErrDisabled, what, level)
	if len(holders) == 0 {
		return err
	}
	return fmt.Errorf("%w, but the level is held to allow a rollback; to end the hold, %s", err, HoldRemedy(holders))
}
