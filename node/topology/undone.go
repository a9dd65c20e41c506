package topology

import (
	"fmt"
	"slices"

	"github.com/thunderdb/thunderdb/ring"
)

// undone is what a cancellation takes back.
type undone struct {
	cancelled, restored *ring.Record

	leaves  []ring.Member // These members stay.
	joins   []ring.Member // These nodes do not join.
	altered []ring.Member // These members keep their old weight and zone.
}

// undoneBy compares a cancelled record with the one that has replaced it.
func undoneBy(cancelled, restored *ring.Record) undone {
	u := undone{cancelled: cancelled, restored: restored}
	for _, m := range restored.Members {
		switch {
		case slices.Contains(cancelled.Members, m):
		case memberOf(cancelled, m.Storage):
			u.altered = append(u.altered, m)
		case mentions(cancelled, m.Storage):
			u.leaves = append(u.leaves, m)
		}
	}
	for _, m := range cancelled.Members {
		if !memberOf(restored, m.Storage) {
			u.joins = append(u.joins, m)
		}
	}
	return u
}

func (u undone) empty() bool { return len(u.effects()) == 0 }

// restoresLayout reports whether the layout was being changed, or members were being grouped.
func (u undone) restoresLayout() bool {
	wasGrouped := func(m ring.Member) bool {
		return slices.Contains(u.restored.Ungrouped, m.Name) && !slices.Contains(u.cancelled.Ungrouped, m.Name)
	}
	return u.restored.Layout != u.cancelled.Layout || slices.ContainsFunc(u.cancelled.Members, wasGrouped)
}

// effects describes the result in sentences.
func (u undone) effects() []string {
	var out []string
	for _, m := range u.leaves {
		out = append(out, m.Name+" remains a member.")
	}
	for _, m := range u.joins {
		out = append(out, m.Name+" does not join, and exits.")
	}
	for _, m := range u.altered {
		out = append(out, fmt.Sprintf("%s keeps weight %d and zone %q. Restart it with those, or the change begins again in %v.",
			m.Name, m.Weight, m.Zone, steadyAfter))
	}
	if u.restored.Replicas != u.cancelled.Replicas {
		out = append(out, fmt.Sprintf("The replication factor remains %d.", u.restored.Replicas))
	}
	if u.restoresLayout() {
		out = append(out, fmt.Sprintf("The layout remains as it was (%s).", u.restored.Layout))
	}
	return out
}

// commands returns the operator's commands that were undone.
func (u undone) commands() []string {
	var out []string
	for _, m := range u.leaves {
		out = append(out, "`thunderdb leave` on "+m.Name)
	}
	if u.restored.Replicas != u.cancelled.Replicas {
		out = append(out, fmt.Sprintf("`thunderdb replicas %d`", u.cancelled.Replicas))
	}
	if u.restoresLayout() {
		out = append(out, fmt.Sprintf("`thunderdb layout %s`", u.cancelled.Layout))
	}
	return out
}
