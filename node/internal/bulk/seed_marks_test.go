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
		"an interrupted load of any file":  {seedMarks{"other": {Started: 1, Cutoff: 5}}, datafile.Pending},
		"only a closed claim":              {seedMarks{claim("n2", ""): done}, datafile.Pending},
		"the same file":                    {seedMarks{"file": done}, datafile.Loaded},
		"another file, or an older ID":     {seedMarks{"other": done}, datafile.Skipped},
		"an older release's second file":   {seedMarks{"other": done, "file": {Started: 1, Cutoff: 5}}, datafile.Skipped},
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

func TestSkippedFileIsDoneForOlderReleasesButNotLoaded(t *testing.T) {
	t.Parallel()
	marks := seedMarks{"other": {Done: true}}
	maps.Copy(marks, marks.conclusion("n1", "file", datafile.Skipped, 1))
	if !marks["file"].Done || marks.outcome("file") != datafile.Skipped {
		t.Errorf("got %+v", marks)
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
