package topology

import (
	"fmt"

	"github.com/thunderdb/thunderdb/node/internal/planner"
	"github.com/thunderdb/thunderdb/ring"
)

// undone describes a cancellation to the operator.
type undone struct {
	planner.Undone
	cancelled, restored *ring.Record
}

// undoneBy compares a cancelled record with the one that has replaced it.
func undoneBy(cancelled, restored *ring.Record) undone {
	return undone{Undone: planner.UndoneBy(cancelled, restored), cancelled: cancelled, restored: restored}
}

// effects describes the result in sentences.
func (u undone) effects() []string {
	var out []string
	for _, m := range u.Leaves {
		out = append(out, m.Name+" remains a member.")
	}
	for _, m := range u.Joins {
		out = append(out, m.Name+" does not join, and exits.")
	}
	for _, m := range u.Altered {
		out = append(out, fmt.Sprintf("%s keeps weight %d and zone %q. Restart it with those, or the change begins again in %v.",
			m.Name, m.Weight, m.Zone, steadyAfter))
	}
	if u.Replicas {
		out = append(out, fmt.Sprintf("The replication factor remains %d.", u.restored.Replicas))
	}
	if u.Layout {
		out = append(out, fmt.Sprintf("The layout remains as it was (%s).", u.restored.Layout))
	}
	return out
}

// commands returns the operator's commands that were undone.
func (u undone) commands() []string {
	var out []string
	for _, m := range u.Leaves {
		out = append(out, "`thunderdb leave` on "+m.Name)
	}
	if u.Replicas {
		out = append(out, fmt.Sprintf("`thunderdb replicas %d`", u.cancelled.Replicas))
	}
	if u.Layout {
		out = append(out, fmt.Sprintf("`thunderdb layout %s`", u.cancelled.Layout))
	}
	return out
}
