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
	// Checking is true until such a node has read and checked its file.
	Checking bool `json:"checking,omitempty"`
	// CanClear is true if the node can remove the keys of an interrupted load.
	CanClear bool `json:"can_clear,omitempty"`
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
		case load.Checking:
			progress = fmt.Sprintf("; %s is still reading its file", name)
		case load.Running:
			progress = fmt.Sprintf("; %s has stored %d%% of its file", name, load.Percent)
		}
		if waiting == nil || len(load.Loaders) < len(loaders) { // A longer list is outdated.
			loaders = load.Loaders
		}
		waiting = append(waiting, name)
	}
	if absent := slices.DeleteFunc(slices.Clone(loaders), v.hasFile); len(absent) > 0 {
		return append(out, v.interruptedLoad(absent))
	}
	if len(waiting) == 0 {
		return out
	}
	if v.State == nil && !slices.Contains(waiting, v.Self) { // It cannot create a cluster meanwhile.
		waiting = append(waiting, v.Self)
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
func (v *View) interruptedLoad(nodes []string) Problem {
	names := list(nodes)
	finish := remedy.Manual(remedy.ChangeSettings, fmt.Sprintf("start %s with the same --data as before", names), nodes...)
	p := Problem{
		Kind: problemkind.DataLoading, State: Down,
		What:   fmt.Sprintf("the cluster serves no keys until the initial data is loaded, and the load by %s is unfinished and not running", names),
		Advice: remedy.Advise("To finish an interrupted load, %v. A new node can take a loader's place only with the same --name.", finish).Then(v.abandonLoad(nodes)),
	}
	if len(nodes) == 1 {
		p.Node = nodes[0]
	}
	return p
}

// abandonLoad is the advice for going on without the files of some nodes. It suggests empty stores only if one of those
// nodes confirms that the cluster is closed, because another may have missed its opening.
func (v *View) abandonLoad(nodes []string) remedy.Advice {
	canClear := true
	isConfirmed := false
	for name, stats := range v.Stats {
		if load := stats.DataLoad; load != nil && !load.Undecided {
			canClear = canClear && load.CanClear
			isConfirmed = isConfirmed || (slices.Contains(nodes, name) && slices.Contains(load.Loaders, name))
		}
	}
	switch {
	case canClear:
		return remedy.Advise("To remove its keys and go on without them, %v.",
			remedy.Manual(remedy.ChangeSettings, fmt.Sprintf("start %s with --data /dev/null", list(nodes)), nodes...))
	case isConfirmed:
		return remedy.Advise("To go on without it, %v. No client has stored anything yet.",
			remedy.Manual(remedy.ChangeSettings, "stop all nodes, and start them with empty stores and without that --data"))
	}
	return remedy.Advice{}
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
