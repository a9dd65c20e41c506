//go:build !race

package ringmodel

import (
	"errors"
	"testing"
)

var (
	secondRing = []Cancellation{{First: 2, By: 3}}

	// These have one replica, which keeps the searches small.
	onA          = Ring{A | B, A, 0}
	undoneJoin   = []Ring{onA, {A | B | C, C, 0}, onA}
	undoneLeave  = []Ring{onA, {B, B, 0}, onA}
	leaveOrJoin  = []Ring{onA, {B, B, 0}, {A | B | C, C, 0}}
	undoneGrowth = []Ring{{A | B | C, A, 0}, three, {A | B | C, A, 0}}
)

func TestCancellationIsSafeAndCompletes(t *testing.T) {
	if testing.Short() {
		t.Skip("it searches the states of the model")
	}
	t.Parallel()
	for name, scenario := range map[string]Scenario{
		"join":                    {Rings: undoneJoin, Cancellations: secondRing, Reads: true, Restart: true},
		"leave":                   {Rings: undoneLeave, Cancellations: secondRing, TwoWrites: true, SlowRead: true},
		"more replicas":           {Rings: undoneGrowth, Cancellations: secondRing},
		"a join replaces a leave": {Rings: leaveOrJoin, Cancellations: secondRing, Reads: true, Restart: true},
		"the key returns to a cancelled replica": {
			Rings:         []Ring{onA, {B, B, 0}, onA, {A | B, B, 0}},
			Cancellations: []Cancellation{{First: 2, By: 3}, {First: 3, By: 4}},
			TwoWrites:     true,
		},
		"two rings at once": {
			Rings:         []Ring{onA, {A | B | C, C, 0}, {A | B, B, C}, onA},
			Cancellations: []Cancellation{{First: 2, By: 4}},
			Overlap:       true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			mustHold(t, scenario)
		})
	}
}

func TestJoinEndsAStuckRebalanceOnlyByCancellingIt(t *testing.T) {
	t.Parallel()
	scenario := Scenario{Rings: leaveOrJoin, Overlap: true, Stuck: B}
	if _, err := Check(scenario); !errors.Is(err, ErrStuck) {
		t.Errorf("got %v, want a stuck rebalance", err)
	}
	scenario.Cancellations = secondRing
	mustHold(t, scenario)
}

func TestEachWeaknessOfCancellationHasACounterexample(t *testing.T) {
	t.Parallel()
	for name, weakness := range map[string]Weakness{
		"VetoAfterSync":       VetoAfterSync,
		"VetoByAnyNode":       VetoByAnyNode,
		"VolatileVeto":        VolatileVeto,
		"TrustUnknownCounter": TrustUnknownCounter,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			scenario := Scenario{Rings: undoneLeave, Cancellations: secondRing, Restart: true}
			mustHold(t, scenario)
			scenario.Weaken = weakness
			mustMissAWrite(t, scenario)
		})
	}
}
