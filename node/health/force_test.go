package health

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestAdviceThatLosesDataComesLastAndStatesTheLoss(t *testing.T) {
	t.Parallel()
	v := sightOf(t, 1, 2, 3, 4, 5, 6)
	v.kill(0, 4, 5, 6)
	v.Stats["s2"] = Stats{Unwritable: true}
	r, lost := v.State.Ring, 0
	for p := range r.Partitions() {
		if slices.Min(r.Replicas(p)) >= 3 {
			lost++
		}
	}
	rest := SpaceFirst(v.Problems(), v.Stats)[0].Do
	for _, want := range []string{
		"Start s4, s5 and s6.", "No data is lost", "network partition", "Give the store of s2 more space", "As a last resort", "--force",
		fmt.Sprintf("That loses data: %d%% of the keys", 100*lost/r.Partitions()),
	} {
		_, after, found := strings.Cut(rest, want)
		if !found {
			t.Fatalf("want %q next, got %q", want, rest)
		}
		rest = after
	}
}

func TestForceAdviceWarnsOfWritesIfEveryKeyHasAReplica(t *testing.T) {
	t.Parallel()
	v := sightOf(t, 1, 2, 3)
	v.kill(0, 2, 3)
	if got := v.Problems()[0].Do; !strings.HasSuffix(got, "That can lose data: writes to all keys that only they acknowledged.") {
		t.Errorf("advice = %q", got)
	}
}
