package health

import (
	"slices"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/vocab/problemkind"
	"github.com/thunderdb/thunderdb/node/internal/taskreport"
)

func failing(f taskreport.Failure) Stats {
	f.Task = "sweeping"
	return Stats{Tasks: &taskreport.Report{Failing: []taskreport.Failure{f}}}
}

func TestFailingTaskIsOneProblem(t *testing.T) {
	t.Parallel()
	v := sightOf(t, 1, 2, 3)
	v.Stats["s1"] = failing(taskreport.Failure{For: time.Hour, Error: "timeout", Symptom: true})
	v.Stats["s2"] = failing(taskreport.Failure{For: 5 * time.Minute, Error: "bad\x1bsector"})
	const want = "sweeping has been failing on s2 for 5 minutes (also on s1): bad sector"
	if got := v.Problems(); len(got) != 1 || got[0].What != want || got[0].State != Degraded || got[0].Node != "s2" {
		t.Errorf("got %+v", got)
	}
}

func TestFailingTaskDoesNotHideItsCause(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		symptom bool
		down    []uint64
		want    []string
	}{
		"unknown error":       {down: []uint64{3}, want: []string{problemkind.MemberDown, problemkind.TaskFailing}},
		"explained symptom":   {symptom: true, down: []uint64{3}, want: []string{problemkind.MemberDown}},
		"unexplained symptom": {symptom: true, want: []string{problemkind.TaskFailing}},
	} {
		v := sightOf(t, 1, 2, 3)
		v.kill(0, test.down...)
		v.Stats["s2"] = failing(taskreport.Failure{Symptom: test.symptom})
		if got := v.Problems(); !slices.EqualFunc(got, test.want, func(p Problem, kind string) bool { return p.Kind == kind }) {
			t.Errorf("%s: got %+v, want %v", name, got, test.want)
		}
	}
}
