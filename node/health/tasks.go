package health

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/thunderdb/thunderdb/internal/vocab/problemkind"
	"github.com/thunderdb/thunderdb/internal/vocab/remedy"
	"github.com/thunderdb/thunderdb/node/internal/taskreport"
)

// This file reports background tasks that keep failing, whatever the error:
//
//  1. A task is one problem, however many nodes it fails on.
//  2. The tasks of a node that is stopping, or whose store is unavailable, are left out. So is an error that other
//     faults usually cause, while another problem has a known remedy.
//  3. The advice only says where to look, so a problem with a known remedy comes first.

// taskFailure is the failure of a task on one node.
type taskFailure struct {
	taskreport.Failure
	node string
}

// failingTasks returns the failures that degrade the cluster, and the warnings. others holds all other problems.
func (v *View) failingTasks(others []Problem) (faults, warnings []Problem) {
	causeKnown := slices.ContainsFunc(others, func(p Problem) bool { return needsAction(p) && p.isDiagnosed() })
	byTask := map[string][]taskFailure{}
	for _, name := range slices.Sorted(maps.Keys(v.Stats)) {
		st := v.Stats[name]
		if st.Tasks == nil || st.Stopping || st.Trouble != "" {
			continue
		}
		for _, f := range st.Tasks.Failing {
			if !f.Symptom || !causeKnown {
				byTask[f.Task] = append(byTask[f.Task], taskFailure{f, name})
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(byTask)) {
		if p := failingTask(byTask[name]); p.State == OK {
			warnings = append(warnings, p)
		} else {
			faults = append(faults, p)
		}
	}
	return faults, warnings
}

// failingTask describes the failures of one task by the most telling of them.
func failingTask(failures []taskFailure) Problem {
	worst := slices.MaxFunc(failures, func(a, b taskFailure) int {
		return cmp.Or(cmp.Compare(a.weight(), b.weight()), cmp.Compare(a.For, b.For))
	})
	var others []string
	for _, f := range failures {
		if f.node != worst.node {
			others = append(others, f.node)
		}
	}
	also := ""
	if len(others) > 0 {
		also = fmt.Sprintf(" (also on %s)", list(others))
	}
	advice := fmt.Sprintf("Fix the cause of this error; the log of %s may have details. The task is retried automatically.", worst.node)
	p := Problem{
		Kind: problemkind.TaskFailing, State: Degraded, Node: worst.node,
		What: fmt.Sprintf("%s has been failing on %s for %s%s: %s",
			taskreport.Redact(worst.Task), worst.node, formatDuration(worst.For), also, taskreport.Redact(worst.Error)),
		Advice: remedy.Manual(remedy.Investigate, advice, worst.node),
	}
	if worst.Minor {
		p.State = OK
		p.Warning = "task"
	}
	return p
}

func (f taskFailure) weight() int {
	switch {
	case f.Minor:
		return 0
	case f.Symptom:
		return 1
	}
	return 2
}
