package health

import (
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/internal/vocab/remedy"
	"github.com/thunderdb/thunderdb/node/topology"
)

func TestProblemOfInitialDataSaysWhatTheClusterWaitsFor(t *testing.T) {
	t.Parallel()
	both, second := []string{"n1", "n2"}, []string{"n2"}
	for name, test := range map[string]struct {
		n1, n2 *DataLoad
		want   string
	}{
		"a running load": {
			&DataLoad{Loaders: second}, &DataLoad{Loaders: second, HasFile: true, Running: true, Percent: 40},
			"n1 and n2 serve no keys until the initial data is loaded; n2 has stored 40% of its file",
		},
		"a loader without its file": {&DataLoad{Loaders: second}, &DataLoad{Loaders: second}, "the load by n2 is unfinished"},
		"a loader that is down":     {&DataLoad{Loaders: both, HasFile: true}, nil, "the load by n2 is unfinished"},
		"an outdated list":          {&DataLoad{Loaders: both}, &DataLoad{Loaders: second, HasFile: true}, "n1 and n2 serve no keys"},
		"a joiner with a file":      {nil, &DataLoad{Undecided: true, HasFile: true}, ""},
	} {
		v := View{State: new(topology.State), Stats: map[string]Stats{"n1": {DataLoad: test.n1}, "n2": {DataLoad: test.n2}}}
		got := v.dataLoads()
		if test.want == "" && len(got) == 0 {
			continue
		}
		if len(got) != 1 || test.want == "" || !strings.Contains(got[0].What, test.want) || got[0].State != Down {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}

func TestAdviceToAbandonALoadIsOnlyWhatWorks(t *testing.T) {
	t.Parallel()
	loader := []string{"n2"}
	for name, test := range map[string]struct {
		n1, n2                 *DataLoad
		emptyFile, emptyStores bool
	}{
		"the only file":                {&DataLoad{Loaders: loader, CanClear: true}, nil, true, false},
		"a second file":                {&DataLoad{Loaders: loader}, &DataLoad{Loaders: loader}, false, true},
		"a second file of a lost node": {&DataLoad{Loaders: loader}, nil, false, false},
	} {
		v := View{State: new(topology.State), Stats: map[string]Stats{"n1": {DataLoad: test.n1}, "n2": {DataLoad: test.n2}}}
		advice := v.dataLoads()[0].Advice.Render(remedy.Unknown)
		if strings.Contains(advice, "/dev/null") != test.emptyFile || strings.Contains(advice, "empty stores") != test.emptyStores {
			t.Errorf("%s: got %q", name, advice)
		}
	}
}
