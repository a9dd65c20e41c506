package health

import (
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/internal/vocab/datafile"
)

func TestNodesShareAWarningAboutTheSameDataFile(t *testing.T) {
	t.Parallel()
	const command = "`thunderdb import '/a b'`, which replaces existing keys"
	for outcome, want := range map[datafile.Outcome]struct{ what, do string }{
		datafile.Skipped:  {"was skipped", command},
		datafile.Doubtful: {"not fully loaded", command},
		datafile.Invalid:  {"not fully loaded", command},
	} {
		report := DataFile{Path: "'/a b'", Outcome: string(outcome)}
		v := View{Stats: map[string]Stats{"n1": {DataFile: new(report)}, "n2": {DataFile: new(report)}, "n3": {}}}
		got := v.Warnings()
		if len(got) != 1 {
			t.Fatalf("%s: got %+v", outcome, got)
		}
		namesFile := strings.Contains(got[0].What, "'/a b' of n1 and n2") && strings.Contains(got[0].What, want.what)
		if !namesFile || !strings.Contains(got[0].Do, want.do) || got[0].State != OK || got[0].Warning == "" {
			t.Errorf("%s: got %+v", outcome, got[0])
		}
	}
}
