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

func TestUndecidedNodeCountsOnlyInAClusterWithoutKeys(t *testing.T) {
	t.Parallel()
	for keys, want := range map[int64]int{0: 1, 7: 0} {
		v := View{Stats: map[string]Stats{"n1": {Keys: keys}, "n2": {DataLoad: &DataLoad{Undecided: true}}}}
		if got := v.dataLoads(); len(got) != want {
			t.Errorf("with %d keys: got %+v", keys, got)
		}
	}
}
