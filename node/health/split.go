package health

import (
	"maps"
	"slices"

	"github.com/thunderdb/thunderdb/internal/vocab/problemkind"
	"github.com/thunderdb/thunderdb/internal/vocab/remedy"
)

// splits returns one problem for each cluster that any node has found split from this one, and the IDs
// of those clusters.
func (v *View) splits() (problems []Problem, clusters []string) {
	for _, name := range slices.Sorted(maps.Keys(v.Stats)) {
		report := v.Stats[name].Network
		if report == nil {
			continue
		}
		for _, split := range report.Splits {
			if slices.Contains(clusters, split.Cluster) {
				continue
			}
			what, do := split.Describe()
			problems = append(problems, Problem{
				Kind: problemkind.Split, State: Degraded, Node: split.FirstNode,
				What:   what,
				Advice: remedy.Manual(remedy.MergeClusters, do),
			})
			clusters = append(clusters, split.Cluster)
		}
	}
	return problems, clusters
}

// deferToSplit replaces the advice to start or replace a node that is running in the other cluster. It
// returns the worst state of the split and those problems, which are its symptoms.
func deferToSplit(split Problem, problems []Problem) State {
	state := split.State
	for i := range problems {
		p := &problems[i]
		if p.Node != split.Node || p.Warning != "" {
			continue
		}
		p.replaceAdvice(remedy.Manual(remedy.ResolveOther, "Resolve the split first."))
		if p.State == Down {
			state = Down
		}
	}
	return state
}
