package health

import (
	"fmt"
	"maps"
	"slices"

	"github.com/dustin/go-humanize/english"

	"github.com/thunderdb/thunderdb/internal/vocab/problemkind"
	"github.com/thunderdb/thunderdb/internal/vocab/remedy"
)

// DataLoad describes a node that serves no clients until its file of initial data is loaded.
type DataLoad struct {
	// Running is true while the node stores its file. Before that it reads the file, or waits for its turn.
	Running bool `json:"running,omitempty"`
	Percent int  `json:"percent,omitempty"` // of the file's records
	// Error is why the load has stopped. Only an embedded node keeps running then.
	Error string `json:"error,omitempty"`
}

// dataLoads reports initial data that is not loaded yet. Its keys cannot be read through any node, so the state is Down.
func (v *View) dataLoads() []Problem {
	var out []Problem
	var waiting []string
	var progress string
	for _, name := range slices.Sorted(maps.Keys(v.Stats)) {
		load := v.Stats[name].DataLoad
		if load == nil {
			continue
		}
		if load.Error != "" {
			out = append(out, Problem{
				Kind: problemkind.DataLoading, State: Down, Node: name,
				What:   fmt.Sprintf("%s serves no keys, because its initial data failed to load: %s", name, load.Error),
				Advice: remedy.Advise("Fix the cause, and %v.", remedy.Manual(remedy.RestartNodes, "restart "+name, name)),
			})
			continue
		}
		waiting = append(waiting, name)
		if load.Running {
			progress = fmt.Sprintf("; %s has stored %d%% of its file", name, load.Percent)
		}
	}
	if len(waiting) == 0 {
		return out
	}
	serve := english.PluralWord(len(waiting), "serves", "serve")
	p := Problem{
		Kind: problemkind.DataLoading, State: Down,
		What:   fmt.Sprintf("%s %s no keys until the initial data is loaded%s", list(waiting), serve, progress),
		Advice: remedy.Manual(remedy.Wait, "Start the clients once `thunderdb status --wait` has returned.", waiting...),
	}
	if len(waiting) == 1 {
		p.Node = waiting[0]
	}
	return append(out, p)
}

// HasInitialData reports whether any node knows that the cluster has stored initial data, or may be about to.
func (v *View) HasInitialData() bool {
	for _, stats := range v.Stats {
		if stats.InitialData {
			return true
		}
	}
	return false
}
