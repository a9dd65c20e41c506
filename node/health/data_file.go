package health

import (
	"cmp"
	"fmt"

	"github.com/thunderdb/thunderdb/internal/vocab/problemkind"
	"github.com/thunderdb/thunderdb/internal/vocab/remedy"
)

// DataFile describes a node's file of initial data that the cluster may lack.
type DataFile struct {
	// Path is quoted for a shell. It is "" for a pipe, and for the data of an embedded node.
	Path string `json:"path,omitempty"`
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

	const what = "was skipped, because only a new cluster loads one; there is no record that all of this content was loaded"
	advice := remedy.Advise("To load it anyway, %v. To clear this warning, %v.", importFile, removeFlag)
	p := Problem{Kind: problemkind.DataNotLoaded, State: OK, Warning: "import", What: file + " " + what, Advice: advice}
	if len(nodes) == 1 {
		p.Node = nodes[0]
	}
	return p
}
