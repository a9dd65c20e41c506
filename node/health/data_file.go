package health

import (
	"cmp"
	"fmt"

	"github.com/thunderdb/thunderdb/internal/vocab/datafile"
	"github.com/thunderdb/thunderdb/internal/vocab/problemkind"
	"github.com/thunderdb/thunderdb/internal/vocab/remedy"
	"github.com/thunderdb/thunderdb/node/internal/taskreport"
)

// DataFile describes a node's file of initial data that needs an operator's attention.
type DataFile struct {
	// Path is quoted for a shell. It is "" for a pipe, and for the data of an embedded node.
	Path    string `json:"path,omitempty"`
	Outcome string `json:"outcome"`         // such as "skipped" or "failed"
	Error   string `json:"error,omitempty"` // the reason for "failed"
}

// dataFiles reports the files of initial data that were not fully loaded. Nodes with the same report share a warning.
func (v *View) dataFiles(nodes []string) []Problem {
	var reports []DataFile
	affected := map[DataFile][]string{}
	for _, name := range nodes {
		report := v.Stats[name].DataFile
		if report == nil {
			continue
		}
		if affected[*report] == nil {
			reports = append(reports, *report)
		}
		affected[*report] = append(affected[*report], name)
	}
	var out []Problem
	for _, report := range reports {
		out = append(out, dataFileWarning(report, affected[report]))
	}
	return out
}

func dataFileWarning(report DataFile, nodes []string) Problem {
	file := fmt.Sprintf("the initial data of %s", list(nodes))
	if report.Path != "" {
		file = fmt.Sprintf("the --data file %s of %s", report.Path, list(nodes))
	}
	importFile := remedy.Manual(remedy.ImportFile,
		fmt.Sprintf("run `thunderdb import %s`, which replaces existing keys and restores deleted ones", cmp.Or(report.Path, "FILE")), nodes...)
	removeFlag := remedy.Manual(remedy.ChangeSettings, "restart without --data", nodes...)
	restart := remedy.Manual(remedy.RestartNodes, "restart "+nodes[0], nodes[0])

	var what string
	advice := remedy.Advise("To load it anyway, %v. To clear this warning, %v.", importFile, removeFlag)
	switch datafile.Outcome(report.Outcome) {
	case datafile.Skipped:
		what = "was skipped, because the cluster already has its initial data; there is no record that this content was loaded"
	case datafile.Doubtful:
		what = "was not fully loaded, because clients may have deleted some of its keys before a flush, purge or eviction"
	case datafile.Invalid:
		what = "has invalid lines, which were not loaded"
		advice = remedy.Advise("The log of the first load lists them. Correct the file and %v, which keeps the writes of clients. Or %v.", restart, importFile)
	case datafile.Postponed:
		what = "is not loaded yet, because some nodes run an earlier release"
		advice = remedy.Manual(remedy.Upgrade, "Finish the upgrade; the load then starts automatically.")
	default:
		what = "failed to load: " + taskreport.Redact(report.Error)
		advice = remedy.Advise("Fix the cause and %v to continue the load, which keeps the writes of clients. Or %v.", restart, importFile)
	}
	p := Problem{Kind: problemkind.DataNotLoaded, State: OK, Warning: "import", What: file + " " + what, Advice: advice}
	if len(nodes) == 1 {
		p.Node = nodes[0]
	}
	return p
}
