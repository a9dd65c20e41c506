package health

import (
	"regexp"
	"strings"
	"testing"
)

func TestFullStoresThatBlockWritesAreAnOutage(t *testing.T) {
	t.Parallel()
	full := Stats{Full: true}
	for name, c := range map[string]struct {
		members int
		see     func(*View)
		want    string // a pattern for the headline, or "" if the state is OK
	}{
		"one of three":       {3, func(v *View) { v.Stats["s2"] = full }, ""},
		"two of three":       {3, func(v *View) { v.Stats["s2"], v.Stats["s3"] = full, full }, "^writes to all keys fail: the stores of s2 and s3 are full$"},
		"two of five":        {5, func(v *View) { v.Stats["s2"], v.Stats["s3"] = full, full }, `^writes to \d+% of the keys fail`},
		"one full, one down": {3, func(v *View) { v.Stats["s2"] = full; v.kill(0, 3) }, "the store of s2 is full, and s3 has been down"},
		"compaction frees memory": {3, func(v *View) {
			v.Stats["s2"], v.Stats["s3"] = full, Stats{StoreSize: 1 << 30}
		}, ""},
	} {
		v := sightOf(t, []uint64{1, 2, 3, 4, 5}[:c.members]...)
		c.see(v)
		got := v.Problems()
		if c.want == "" && Worst(got) != OK || c.want != "" && (Worst(got) != Down || !regexp.MustCompile(c.want).MatchString(got[0].What)) {
			t.Errorf("%s: got %+v, want %q", name, got, c.want)
		}
	}
}

func TestNoAdviceToStopAMemberWhileWritesFail(t *testing.T) {
	t.Parallel()
	v := sightOf(t, 1, 2, 3)
	v.Stats["s2"] = Stats{Full: true, Lacks: "store full"}
	v.Stats["s3"] = Stats{Full: true}
	if got := v.Problems(); len(got) != 2 || strings.Contains(got[1].Do, "--replace") {
		t.Errorf("problems = %+v", got)
	}
}
