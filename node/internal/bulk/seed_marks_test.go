package bulk

import (
	"maps"
	"testing"

	"github.com/thunderdb/thunderdb/internal/vocab/datafile"
)

func TestDecideWhetherToLoad(t *testing.T) {
	t.Parallel()
	begun, done := seedMark{Started: 1}, seedMark{Started: 1, Done: true}
	claim := func(node, file string) string { return seedClaim{node, file}.key() }
	for name, test := range map[string]struct {
		marks seedMarks
		want  datafile.Outcome
	}{
		"a new cluster":                    {nil, datafile.Pending},
		"an interrupted load of any file":  {seedMarks{"other": begun}, datafile.Pending},
		"only a closed claim":              {seedMarks{claim("n2", ""): done}, datafile.Pending},
		"the same file":                    {seedMarks{"file": done}, datafile.Loaded},
		"another file, or an older ID":     {seedMarks{"other": done}, datafile.Skipped},
		"an older release's second file":   {seedMarks{"other": done, "file": begun}, datafile.Skipped},
		"a claim for an unread file":       {seedMarks{"other": done, claim("n1", ""): begun}, datafile.Pending},
		"a claim from before an edit":      {seedMarks{"other": done, claim("n1", "old"): begun}, datafile.Pending},
		"a claim for a file that is done":  {seedMarks{"other": done, claim("n1", "other"): begun}, datafile.Skipped},
		"a closed claim":                   {seedMarks{"other": done, claim("n1", ""): done}, datafile.Skipped},
		"another node's claim":             {seedMarks{"other": done, claim("n2", ""): begun}, datafile.Skipped},
		"another node's claim of the file": {seedMarks{"other": done, claim("n2", "file"): begun}, datafile.Pending},
		"a corrected file":                 {seedMarks{"old": done, "invalid:old": done, claim("n1", "old"): begun}, datafile.Pending},
		"an uncorrected file":              {seedMarks{"file": done, "invalid:file": done, claim("n1", "file"): begun}, datafile.Invalid},
	} {
		if got := test.marks.decide("n1", "file"); got != test.want {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}

func TestWhatMarksSayWithoutAFile(t *testing.T) {
	t.Parallel()
	begun, done := seedMark{Started: 1}, seedMark{Started: 1, Done: true}
	claim := func(node, file string) string { return seedClaim{node, file}.key() }
	for name, test := range map[string]struct {
		marks            seedMarks
		hasData, mayLoad bool
	}{
		"a new cluster":                {nil, false, true},
		"a refused file":               {seedMarks{claim("n1", "text:a"): begun}, false, true},
		"an empty file":                {seedMarks{"text:a": begun, "empty:text:a": done}, false, true},
		"an interrupted load":          {seedMarks{"text:a": begun}, true, true},
		"a loaded file":                {seedMarks{"text:a": done, claim("n1", "text:a"): begun}, true, false},
		"a file with invalid lines":    {seedMarks{"text:a": done, "invalid:text:a": done, claim("n1", "text:a"): begun}, true, true},
		"a release without marks":      {seedMarks{unrecordedKey: done, "text:a": done, "skipped:text:a": done}, false, false},
		"its own unread file":          {seedMarks{"text:a": done, claim("n1", ""): begun}, true, true},
		"another node's unread file":   {seedMarks{"text:a": done, claim("n2", ""): begun}, true, false},
		"a file that it may also have": {seedMarks{"text:a": done, claim("n2", "text:b"): begun}, true, true},
	} {
		if hasData, mayLoad := test.marks.hasData(), test.marks.mayLoad("n1"); hasData != test.hasData || mayLoad != test.mayLoad {
			t.Errorf("%s: hasData is %t, and mayLoad is %t", name, hasData, mayLoad)
		}
	}
}

func TestSkippingAFileDoesNotTakeItFromANodeThatIsStillReading(t *testing.T) {
	t.Parallel()
	marks := seedMarks{"other": {Done: true}, seedClaim{node: "slow"}.key(): {Started: 1}}
	maps.Copy(marks, marks.conclusion("late", "file", datafile.Skipped, 1))
	if got := marks.decide("slow", "file"); got != datafile.Pending {
		t.Errorf("got %q", got)
	}
}

func TestNodeWithoutAFileGivesUpItsClaim(t *testing.T) {
	t.Parallel()
	marks := seedMarks{"other": {Done: true}, seedClaim{node: "n1"}.key(): {Started: 1}}
	maps.Copy(marks, marks.resolution("n1", nil))
	if got := marks.decide("n1", "file"); got != datafile.Skipped || marks.unfinished() != 0 {
		t.Errorf("got %q, with a load since %d", got, marks.unfinished())
	}
}
