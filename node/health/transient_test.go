package health

import (
	"strings"
	"testing"
	"time"
)

func TestProblemIsTransientOnlyWhileItsTaskProgresses(t *testing.T) {
	t.Parallel()
	const long = 10 * time.Minute
	waitsForS2 := &Change{WaitingFor: []string{"s2"}}
	for name, c := range map[string]struct {
		s2     Stats
		change *Change
		advice string // "" if the problem is transient
	}{
		"hints are delivered":     {s2: Stats{Hints: 2, Stalls: &Stalls{Hints: time.Second}}},
		"hints are not delivered": {s2: Stats{Hints: 2, Stalls: &Stalls{Hints: long, HintTarget: "s3"}}, advice: "the store of s3, and that s2 can reach"},
		"hints without progress":  {s2: Stats{Hints: 2}, advice: "If this persists, check the log of s2"},
		"repair runs":             {s2: Stats{Unchecked: true, Stalls: &Stalls{Repair: time.Minute}}},
		"repair has stalled":      {s2: Stats{Unchecked: true, Stalls: &Stalls{Repair: long}}, advice: "no progress for 10 minutes. Check the log of s2"},
		"a member starts":         {s2: Stats{Waits: "not confirmed", Stalls: &Stalls{Startup: time.Second}}},
		"a member does not start": {s2: Stats{Waits: "not confirmed", Stalls: &Stalls{Startup: long}}, advice: "Check the log of s2"},
		"a member shuts down":     {s2: Stats{Waits: "shutting down", Stopping: true, Stalls: &Stalls{}}, advice: "Start s2 again"},
		"a rebalance runs":        {s2: Stats{Stalls: &Stalls{Rebalance: time.Second}}, change: waitsForS2},
		"a rebalance has stalled": {s2: Stats{Stalls: &Stalls{Rebalance: long}}, change: waitsForS2, advice: "Check the log of s2"},
		"a rebalance is hindered": {
			s2: Stats{Stalls: &Stalls{}}, change: &Change{WaitingFor: []string{"s2"}, Reasons: map[string]string{"s2": "I/O error"}},
			advice: "Check the log of s2",
		},
	} {
		v := sightOf(t, 1, 2, 3)
		v.Stats["s1"] = Stats{Stalls: &Stalls{Rebalance: long}} // it has done its part
		v.Stats["s2"] = c.s2
		v.Change = c.change
		p := v.Problems()[0]
		if p.Transient != (c.advice == "") || p.Transient != (p.Do == "") || !strings.Contains(p.Do, c.advice) {
			t.Errorf("%s: got %+v, want the advice %q", name, p, c.advice)
		}
	}
}

func TestNothingIsTransientWhileAFaultNeedsAction(t *testing.T) {
	t.Parallel()
	v := sightOf(t, 1, 2, 3)
	v.Stats["s1"] = Stats{Hints: 1, Stalls: &Stalls{}}
	v.Stats["s2"] = Stats{Lacks: "store full"}
	problems := v.Problems()
	if len(problems) != 2 {
		t.Fatalf("problems = %+v", problems)
	}
	for _, p := range problems {
		if p.Transient || p.Do == "" {
			t.Errorf("%+v needs no action", p)
		}
	}
}

func TestLongWaitForAClusterIsNotTransient(t *testing.T) {
	t.Parallel()
	if p := Outside("s1", time.Hour, nil, nil); p.Transient || !strings.Contains(p.Do, "log of s1") {
		t.Errorf("got %+v", p)
	}
}

func TestHintsForAFullStoreAreNotTransient(t *testing.T) {
	t.Parallel()
	v := sightOf(t, 1, 2, 3)
	v.Stats["s2"] = Stats{Hints: 2, Stalls: &Stalls{Hints: time.Second, HintTarget: "s3"}}
	v.Stats["s3"] = Stats{Full: true}
	problems := render(v.hints(), v.Stats)
	if len(problems) != 1 || problems[0].Transient || !strings.Contains(problems[0].Do, "Give the store of s3 more space") {
		t.Errorf("got %+v", problems)
	}
}

func TestNodeThatHasJustStartedDoesNotBlameTheNetwork(t *testing.T) {
	t.Parallel()
	if p := Outside("s1", time.Second, nil, []string{"s2"}); !p.Transient || p.Do != "" {
		t.Errorf("got %+v, want a transient problem", p)
	}
}
