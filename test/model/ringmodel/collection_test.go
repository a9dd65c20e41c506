//go:build !race

package ringmodel

import (
	"errors"
	"testing"
)

const fiveNodes = A | B | C | D | E

var (
	withoutC   = Pass{Leader: A, With: B}
	withoutA   = Pass{Leader: B, With: C}
	withoutB   = Pass{Leader: A, With: C}
	withAll    = Pass{Leader: A, With: B | C}
	firstThree = Pass{Leader: A, With: B | C}
)

func collectionMustHold(t *testing.T, scenario Collection) {
	t.Helper()
	states, err := CheckCollection(scenario)
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("%d states", states)
}

func TestCollectionByAMajorityIsSafe(t *testing.T) {
	if testing.Short() {
		t.Skip("it searches the states of the model")
	}
	t.Parallel()
	for name, scenario := range map[string]Collection{
		"one replica grows":  {Replicas: A, Next: A | B | C, Passes: []Pass{{Leader: A}}, NewWrite: true},
		"two replicas":       {Replicas: A | B, Passes: []Pass{withoutC, withoutC}, NewWrite: true, CatchUp: true, Rewrite: true},
		"rival passes":       {Replicas: A | B | C, Passes: []Pass{withoutC, withoutA}, NewWrite: true, CatchUp: true, Rewrite: true},
		"fewer replicas":     {Replicas: A | B | C, Next: C, Passes: []Pass{withoutC}, NewWrite: true, Rewrite: true},
		"during a rebalance": {Replicas: A | B | C, Next: B | C | D, Passes: []Pass{{Leader: A, With: B | D, Joint: true}}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			collectionMustHold(t, scenario)
		})
	}
}

func TestEachCollectionWeaknessHasACounterexample(t *testing.T) {
	if testing.Short() {
		t.Skip("it searches the states of the model")
	}
	t.Parallel()
	one, two := []Pass{withoutC}, []Pass{withoutB, withoutC}
	for name, scenario := range map[string]Collection{
		"NoThreshold":             {Weaken: NoThreshold, Replicas: A | B | C, Passes: one},
		"LateOverwrites":          {Weaken: LateOverwrites, Replicas: A | B | C, Passes: one, Flush: true},
		"LateTombstones":          {Weaken: LateTombstones, Replicas: A | B | C, Passes: two},
		"NoMarks":                 {Weaken: NoMarks, Replicas: A | B | C, Passes: one},
		"NoCompare":               {Weaken: NoCompare, Replicas: A | B | C, Passes: one},
		"CompareOnlyOld":          {Weaken: CompareOnlyOld, Replicas: A | B | C, Passes: one, NewWrite: true},
		"CompareOnce":             {Weaken: CompareOnce, Replicas: fiveNodes, Passes: []Pass{firstThree}, NewWrite: true},
		"PurgeEarly":              {Weaken: PurgeEarly, Replicas: A | B | C, Passes: one},
		"LateTombstonesOfMissing": {Weaken: LateTombstonesOfMissing, Replicas: A | B | C, Passes: two, NewDelete: true},
		"CatchUpUnchecked":        {Weaken: CatchUpUnchecked, Replicas: A | B | C, Passes: one, CatchUp: true},
		"SyncWithoutMark":         {Weaken: SyncWithoutMark, Replicas: A | B | C, Next: B | C | D, Full: C, Passes: one},
		"SyncUnchecked":           {Weaken: SyncUnchecked, Replicas: A | B | C, Next: A | C | D, Passes: one},
		"MarkBeatsEqual":          {Weaken: MarkBeatsEqual, Replicas: A | B | C, Passes: []Pass{withAll}, Loss: true},
		"ActiveAtOnce":            {Weaken: ActiveAtOnce, Replicas: A | B | C, Passes: []Pass{withAll}, Loss: true},
		"ThresholdOfOldRing":      {Weaken: ThresholdOfOldRing, Replicas: A | B, Next: B | C, Unanimous: true, Rewrite: true},
		"ResendsBelowThreshold":   {Weaken: ResendsBelowThreshold, Replicas: A | B, Next: B | C, Unanimous: true, Rewrite: true},
		"TrustsFormerReplicas":    {Weaken: TrustsFormerReplicas, Replicas: A | B | C, Next: B | C | D, Unanimous: true, Lagging: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			_, err := CheckCollection(scenario)
			if !errors.Is(err, ErrStaleRead) {
				t.Errorf("got %v, want a stale read", err)
			}
			t.Log(err)
			scenario.Weaken = 0
			collectionMustHold(t, scenario)
		})
	}
}
