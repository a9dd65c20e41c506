package bulk

import (
	"slices"
	"testing"
)

func TestMarksOfEarlierReleasesNeverCloseACluster(t *testing.T) {
	t.Parallel()
	const file = "text:a"
	begun, done := seedMark{}, seedMark{Done: true}
	type facts struct{ hasFiles, hasLoaded, mayKnow bool }
	for name, test := range map[string]struct {
		marks seedMarks
		want  facts
	}{
		"no file":                   {nil, facts{}},
		"a node that had one":       {seedMarks{"claim:n1\n" + file: begun}, facts{mayKnow: true}},
		"an empty file":             {seedMarks{"text:b": begun, "empty:text:b": done}, facts{}},
		"an interrupted load":       {seedMarks{file: begun, "claim:n1\n" + file: begun}, facts{hasFiles: true, mayKnow: true}},
		"a loaded file":             {seedMarks{file: done, "claim:n2\n": begun}, facts{true, true, true}},
		"another file":              {seedMarks{"text:b": done}, facts{hasFiles: true}},
		"a file with invalid lines": {seedMarks{file: done, "invalid:" + file: done}, facts{hasFiles: true, mayKnow: true}},
		"keys that were left out":   {seedMarks{file: done, "doubtful:" + file: done}, facts{hasFiles: true, mayKnow: true}},
		"a skipped file":            {seedMarks{file: done, "skipped:" + file: done}, facts{mayKnow: true}},
		"a release without marks":   {unrecordedMarks(), facts{mayKnow: true}},
	} {
		m := test.marks
		if got := (facts{m.hasFiles(), m.hasLoaded(file), m.mayKnow(file)}); got != test.want || m.isClosed() {
			t.Errorf("%s: got %+v, closed %t; want %+v", name, got, m.isClosed(), test.want)
		}
	}
}

func TestTurnsAreTakenInOrder(t *testing.T) {
	t.Parallel()
	first, second := nodeFile{"n1", "text:b"}, nodeFile{"n2", "text:a"}
	plan := newPlan([]nodeFile{second, first})
	if !plan.isNext(first) || plan.isNext(second) || plan.hasFiles() {
		t.Errorf("the turns are %v", plan.turnsLeft())
	}
	ended := plan.joined(seedMarks{first.key(turnPrefix): {Done: true}}).joined(plan)
	if !slices.Equal(ended.turnsLeft(), []nodeFile{second}) || !ended.isClosed() {
		t.Errorf("after the first, the turns are %v", ended.turnsLeft())
	}
	if newPlan(nil).isClosed() {
		t.Error("a cluster without files is closed")
	}
}
