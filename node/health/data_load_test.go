package health

import "testing"

func TestNodesThatWaitForInitialDataShareAProblem(t *testing.T) {
	t.Parallel()
	v := View{Stats: map[string]Stats{"n1": {DataLoad: &DataLoad{}}, "n2": {DataLoad: &DataLoad{Running: true, Percent: 40}}, "n3": {}}}
	const want = "n1 and n2 serve no keys until the initial data is loaded; n2 has stored 40% of its file"
	if got := v.dataLoads(); len(got) != 1 || got[0].What != want || got[0].State != Down {
		t.Errorf("got %+v", got)
	}
}
