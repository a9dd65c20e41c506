//go:build !race

package ringmodel

import (
	"errors"
	"strings"
	"testing"
)

func mustHold(t *testing.T, scenario Scenario) {
	t.Helper()
	states, err := Check(scenario)
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("%d states", states)
}

func TestRebalanceIsSafeAndCompletes(t *testing.T) {
	if testing.Short() {
		t.Skip("it searches the states of the model")
	}
	t.Parallel()
	for name, scenario := range map[string]Scenario{
		"join while any node fails":  {Rings: join, MayFail: A | B | C | D},
		"join with a restart":        {Rings: join, Restart: true},
		"join a full cluster":        {Rings: join, Full: A | B | C},
		"replace in a full cluster":  {Rings: replace, Full: B | C, MayFail: A},
		"grow a full cluster":        {Rings: grow, Overlap: true, Full: A | B},
		"fewer replicas, full":       {Rings: fewerReplicas, Full: A | B | C},
		"the key does not move":      {Rings: joinElsewhere, Reads: true},
		"the key stays, then moves":  {Rings: stayThenMove, Overlap: true},
		"the key moves, then stays":  {Rings: moveThenStay, Overlap: true},
		"two nodes join":             {Rings: twoJoin},
		"the layout changes":         {Rings: newLayout},
		"leave":                      {Rings: leave},
		"forget":                     {Rings: forget, MayFail: A},
		"replace":                    {Rings: replace, MayFail: A},
		"grow from one to three":     {Rings: grow, Overlap: true},
		"shrink from three to one":   {Rings: shrink},
		"more replicas, slow read":   {Rings: moreReplicas, Reads: true, SlowRead: true},
		"more replicas, two writes":  {Rings: moreReplicas, TwoWrites: true},
		"fewer replicas, with reads": {Rings: fewerReplicas, Reads: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			mustHold(t, scenario)
		})
	}
}

func TestEachWeaknessHasACounterexample(t *testing.T) {
	t.Parallel()
	for name, scenario := range map[string]Scenario{
		"NoJointQuorum":      {Weaken: NoJointQuorum, Rings: replace},
		"NoFence":            {Weaken: NoFence, Rings: replace},
		"VolatileFence":      {Weaken: VolatileFence, Rings: fewerReplicas, Restart: true},
		"OneSource":          {Weaken: OneSource, Rings: replace},
		"OnlyNewReplicas":    {Weaken: OnlyNewReplicas, Rings: fewerReplicas},
		"OnlyPreviousRing":   {Weaken: OnlyPreviousRing, Rings: moveThenForget, Overlap: true},
		"NoWriteBack":        {Weaken: NoWriteBack, Rings: []Ring{three}, Reads: true},
		"NoWriteBack, slow":  {Weaken: NoWriteBack, Rings: []Ring{three}, SlowRead: true},
		"WriteBackToOneRing": {Weaken: WriteBackToOneRing, Rings: moreReplicas, Reads: true},
		"ReadEarly":          {Weaken: ReadEarly, Rings: moreReplicas},
		"ReadForgotten":      {Weaken: ReadForgotten, Rings: moveThenForget, Overlap: true},
		"KeepSources":        {Weaken: KeepSources, Rings: moveTwice, Overlap: true, StrictSync: true},
		"DeleteEarly":        {Weaken: DeleteEarly, Rings: fewerReplicas},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			_, err := Check(scenario)
			if !errors.Is(err, ErrStaleRead) {
				t.Fatalf("got %v, want a stale read", err)
			}
			t.Log(err)
			scenario.Weaken = 0
			mustHold(t, scenario)
		})
	}
}

func TestCopyingWhileAMemberIsDownNeedsTheBypass(t *testing.T) {
	t.Parallel()
	if _, err := Check(Scenario{Rings: join, MayFail: A, Weaken: NoBypass}); !errors.Is(err, ErrStuck) {
		t.Errorf("got %v, want a stuck rebalance", err)
	}
}

// Waiting for all acknowledgements makes a join safe without a fence. Bypassing them does not.
func TestBypassNeedsTheFence(t *testing.T) {
	t.Parallel()
	mustHold(t, Scenario{Rings: join, Weaken: NoFence | NoBypass})
	_, err := Check(Scenario{Rings: join, Weaken: NoFence})
	if !errors.Is(err, ErrStaleRead) || !strings.Contains(err.Error(), "bypassing") {
		t.Fatalf("got %v, want a stale read after a bypass", err)
	}
	t.Log(err)
}

// A full replica may skip its sync only because all new replicas complete theirs.
func TestCompletingWithoutAMemberLosesAWriteThatAFullReplicaSkipped(t *testing.T) {
	t.Parallel()
	scenario := Scenario{Rings: leave, Full: B, ByMajority: true}
	_, err := Check(scenario)
	if !errors.Is(err, ErrStaleRead) || !strings.Contains(err.Error(), "skips") {
		t.Fatalf("got %v, want a stale read after a skipped sync", err)
	}
	t.Log(err)
	scenario.ByMajority = false
	mustHold(t, scenario)
}

func TestReductionsKeepTheVerdict(t *testing.T) {
	t.Parallel()
	for weakness := Weakness(0); weakness <= NoBypass; weakness = max(1, weakness<<1) {
		scenario := Scenario{Rings: fewerReplicas, Weaken: weakness}
		states, err := Check(scenario)
		allStates, want := (&model{Scenario: scenario, unreduced: true}).check()
		if (err == nil) != (want == nil) || err == nil && states >= allStates {
			t.Errorf("weakness %b: %d states and %v, but unreduced %d states and %v", weakness, states, err, allStates, want)
		}
	}
}
