package health

import (
	"fmt"
	"maps"
	"slices"

	"github.com/dustin/go-humanize/english"

	"github.com/thunderdb/thunderdb/internal/vocab/problemkind"
	"github.com/thunderdb/thunderdb/internal/vocab/remedy"
)

// DataLoad describes a node that serves no clients until initial data is loaded.
type DataLoad struct {
	// Loaders names the nodes whose files the cluster awaits, the next one first.
	Loaders []string `json:"loaders,omitempty"`
	// HasFile is true if this node has a file that it would load.
	HasFile bool `json:"has_file,omitempty"`
	// Undecided is true until the node has a ring.
	Undecided bool `json:"undecided,omitempty"`
	// Running is true while the node stores its file. Before that it reads the file, or waits for its turn.
	Running bool `json:"running,omitempty"`
	Percent int  `json:"percent,omitempty"` // of the file's records
	// Error is why the load has stopped. Only an embedded node keeps running then.
	Error string `json:"error,omitempty"`
}

// dataLoads reports initial data that is not loaded yet. No node serves keys until then, so the state is Down.
func (v *View) dataLoads() []Problem {
	var out []Problem
	var waiting, loaders []string
	var progress string
	for _, name := range slices.Sorted(maps.Keys(v.Stats)) {
		load := v.Stats[name].DataLoad
		switch {
		case load == nil:
			continue
		case load.Error != "":
			out = append(out, Problem{
				Kind: problemkind.DataLoading, State: Down, Node: name,
				What:   fmt.Sprintf("%s serves no keys, because its initial data failed to load: %s", name, load.Error),
				Advice: remedy.Advise("Fix the cause, and %v.", remedy.Manual(remedy.RestartNodes, "restart "+name, name)),
			})
			continue
		case load.Undecided && v.State != nil: // The cluster awaits its file only if the members say so.
			continue
		case load.Running:
			progress = fmt.Sprintf("; %s has stored %d%% of its file", name, load.Percent)
		}
		if waiting == nil || len(load.Loaders) < len(loaders) { // A longer list is outdated.
			loaders = load.Loaders
		}
		waiting = append(waiting, name)
	}
	if absent := slices.DeleteFunc(slices.Clone(loaders), v.hasFile); len(absent) > 0 {
		return append(out, interruptedLoad(absent))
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

func (v *View) hasFile(node string) bool {
	load := v.Stats[node].DataLoad
	return load != nil && load.HasFile
}

// interruptedLoad reports the nodes whose files the cluster awaits, but which do not answer or have no file.
func interruptedLoad(nodes []string) Problem {
	names := list(nodes)
	finish := remedy.Manual(remedy.ChangeSettings, fmt.Sprintf("start %s with the same --data as before", names), nodes...)
	abandon := remedy.Manual(remedy.ChangeSettings, fmt.Sprintf("start %s with --data /dev/null", names), nodes...)
	p := Problem{
		Kind: problemkind.DataLoading, State: Down,
		What: fmt.Sprintf("the cluster serves no keys until the initial data is loaded, and the load by %s is unfinished and not running", names),
		Advice: remedy.Advise("To finish an interrupted load, %v. To remove its keys and go on without them, %v. "+
			"A new node with the same --name can do either.", finish, abandon),
	}
	if len(nodes) == 1 {
		p.Node = nodes[0]
	}
	return p
}

// WithFileChecks returns the problems of a node without a ring, given the result of [Outside]. If nothing else holds the
// node up, it waits for the files that are being checked.
func (v *View) WithFileChecks(outside Problem) []Problem {
	loads := render(v.dataLoads(), v.Stats)
	if len(loads) > 0 && (outside.Transient || outside.Advice.Has(remedy.Investigate)) {
		return loads
	}
	return append([]Problem{outside}, loads...)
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
