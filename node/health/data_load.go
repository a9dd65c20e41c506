package health

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/thunderdb/thunderdb/internal/vocab/problemkind"
	"github.com/thunderdb/thunderdb/internal/vocab/remedy"
)

// DataLoad describes a node that serves no clients until its file of initial data is loaded.
type DataLoad struct {
	// Undecided is true until a new node knows that its cluster needs the file.
	Undecided bool `json:"undecided,omitempty"`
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
		// Most nodes that join a cluster with keys have the file that it loaded long ago.
		if load == nil || (load.Undecided && load.Error == "" && v.hasKeys()) {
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

func (v *View) hasKeys() bool {
	for _, stats := range v.Stats {
		if stats.Keys > 0 {
			return true
		}
	}
	return false
}

// partialDataPeriod ends the warning of partialData, because the cluster cannot tell whether the file was imported instead.
const partialDataPeriod = 24 * time.Hour

// partialData warns of an interrupted load that no node is going to continue.
func (v *View) partialData() []Problem {
	isPartial := false
	for _, stats := range v.Stats {
		if stats.DataLoad != nil {
			return nil
		}
		isPartial = isPartial || (!stats.PartialData.IsZero() && v.Now.Sub(stats.PartialData) < partialDataPeriod)
	}
	if !isPartial {
		return nil
	}
	return []Problem{{
		Kind: problemkind.DataNotLoaded, State: OK, Warning: "import",
		What: "a load of initial data has not finished, so keys of its file may be missing",
		Advice: remedy.Advise("To continue it, %v. If you have imported the file instead, ignore this warning, which ends a day after the load began.",
			remedy.Manual(remedy.ChangeSettings, "start a node with that --data")),
	}}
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
