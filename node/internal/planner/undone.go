package planner

import (
	"slices"

	"github.com/thunderdb/thunderdb/node/internal/ringrules"
	"github.com/thunderdb/thunderdb/ring"
)

// Undone is what a cancellation takes back.
type Undone struct {
	Leaves  []ring.Member // These members stay.
	Joins   []ring.Member // These nodes do not join.
	Altered []ring.Member // These members keep their old weight and zone.
	// Replicas says that the replication factor is restored, and Layout that the layout or ungrouped members are.
	Replicas, Layout bool
}

// UndoneBy compares a cancelled record with the one that has replaced it.
func UndoneBy(cancelled, restored *ring.Record) Undone {
	wasGrouped := func(m ring.Member) bool {
		return slices.Contains(restored.Ungrouped, m.Name) && !slices.Contains(cancelled.Ungrouped, m.Name)
	}
	u := Undone{
		Joins:    filter(cancelled.Members, func(m ring.Member) bool { return !ringrules.HasMember(restored, m.Storage) }),
		Replicas: restored.Replicas != cancelled.Replicas,
		Layout:   restored.Layout != cancelled.Layout || slices.ContainsFunc(cancelled.Members, wasGrouped),
	}
	for _, m := range restored.Members {
		if slices.Contains(cancelled.Members, m) {
			continue
		}
		switch {
		case ringrules.HasMember(cancelled, m.Storage):
			u.Altered = append(u.Altered, m)
		case ringrules.HasRemoved(cancelled, m.Storage):
			u.Leaves = append(u.Leaves, m)
		}
	}
	return u
}

func (u Undone) empty() bool {
	return len(u.Leaves)+len(u.Joins)+len(u.Altered) == 0 && !u.Replicas && !u.Layout
}
