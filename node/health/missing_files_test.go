package health

import (
	"strings"
	"testing"
)

func TestMissingDirectoryIsEmptiedOnlyIfOthersCanRebuildIt(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		members []uint64
		missing []string
		state   State
		advice  string
	}{
		{[]uint64{1, 2, 3}, []string{"s1"}, Degraded, "restart s1 with an empty store"},
		{[]uint64{1, 2, 3}, []string{"s1", "s2"}, Down, "Do not stop s1"},
		{[]uint64{1}, []string{"s1"}, Down, "`thunderdb export`"},
	} {
		v := sightOf(t, test.members...)
		for _, name := range test.missing {
			v.Stats[name] = Stats{Stalls: &Stalls{}, Damage: &Damage{Missing: "/data/" + name}}
		}
		got := v.Problems()
		if len(got) == 0 || got[0].State != test.state || !strings.Contains(got[0].What, "/data/s1") || !strings.Contains(got[0].Do, test.advice) {
			t.Errorf("%v of %d members: got %+v, want %q", test.missing, len(test.members), got, test.advice)
		}
	}
}
