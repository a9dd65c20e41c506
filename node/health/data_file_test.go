package health

import (
	"strings"
	"testing"
)

func TestNodesShareAWarningAboutTheSameDataFile(t *testing.T) {
	t.Parallel()
	const command = "`thunderdb import '/a b'`, which replaces existing keys"
	report := DataFile{Path: "'/a b'"}
	v := View{Stats: map[string]Stats{"n1": {DataFile: new(report)}, "n2": {DataFile: new(report)}, "n3": {}}}
	got := v.Warnings()
	if len(got) != 1 {
		t.Fatalf("got %+v", got)
	}
	namesFile := strings.Contains(got[0].What, "'/a b' of n1 and n2 was skipped")
	if !namesFile || !strings.Contains(got[0].Do, command) || got[0].State != OK || got[0].Warning == "" {
		t.Errorf("got %+v", got[0])
	}
}
