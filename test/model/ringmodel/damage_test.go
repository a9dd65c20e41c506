//go:build !race

package ringmodel

import (
	"errors"
	"testing"
)

var (
	settledThree = []Ring{three}
	// The only replica is replaced by three others.
	oneToThree = []Ring{{A | B | C | D, A, 0}, withD}
)

func mustMissAWrite(t *testing.T, scenario Scenario) {
	t.Helper()
	states, err := Check(scenario)
	if !errors.Is(err, ErrStaleRead) {
		t.Fatalf("got %v, want a stale read", err)
	}
	t.Logf("%d states: %v", states, err)
}

func TestDamagedReplicasHealSafely(t *testing.T) {
	if testing.Short() {
		t.Skip("it searches the states of the model")
	}
	t.Parallel()
	for name, scenario := range map[string]Scenario{
		"twice, with reads":   {Rings: settledThree, Damages: 2, MayBeDamaged: A | B | C, Reads: true, SlowRead: true},
		"restart and failure": {Rings: settledThree, Damages: 2, MayBeDamaged: A | B | C, Restart: true, MayFail: A | B | C},
		"a member reads":      {Rings: []Ring{four}, Damages: 1, MayBeDamaged: A | B | C, Reads: true},
		"more replicas":       {Rings: moreReplicas, Damages: 2, MayBeDamaged: A | B | C},
		"fewer replicas":      {Rings: fewerReplicas, Damages: 1, MayBeDamaged: A | B | C, StrictSync: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			mustHold(t, scenario)
		})
	}
}

func TestEachWeaknessOfHealingHasACounterexample(t *testing.T) {
	if testing.Short() {
		t.Skip("it searches the states of the model")
	}
	t.Parallel()
	for name, scenario := range map[string]Scenario{
		"ReadsWhileDamaged":  {Weaken: ReadsWhileDamaged, Rings: settledThree, Damages: 1, MayBeDamaged: A},
		"SourceWhileDamaged": {Weaken: SourceWhileDamaged, Rings: fewerReplicas, Damages: 1, MayBeDamaged: B | C},
		"TooFewCopies":       {Weaken: TooFewCopies, Rings: settledThree, Damages: 1, MayBeDamaged: A},
		"CopyFromAbstainer":  {Weaken: CopyFromAbstainer, Rings: settledThree, Damages: 2, MayBeDamaged: A | B},
		"NoDrain":            {Weaken: NoDrain, Rings: settledThree, Damages: 1, MayBeDamaged: A},
		"AnyCoordinator":     {Weaken: AnyCoordinator, Rings: []Ring{four}, Damages: 1, MayBeDamaged: A, Reads: true},
		"DoneEarly":          {Weaken: DoneEarly, Rings: oneToThree, Damages: 1, MayBeDamaged: B},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			mustMissAWrite(t, scenario)
		})
	}
}

// A write that a damaged replica stores is as durable as any other. The replica must refuse it only
// because of the promises and the GC threshold that it has lost, which this model does not have.
func TestPlainWritesToADamagedReplicaAreSafe(t *testing.T) {
	t.Parallel()
	mustHold(t, Scenario{Weaken: WritesWhileDamaged, Rings: settledThree, Damages: 2, MayBeDamaged: A | B | C, Reads: true})
}

func TestCollectionIsSafeWithDamage(t *testing.T) {
	if testing.Short() {
		t.Skip("it searches the states of the model")
	}
	t.Parallel()
	for name, scenario := range map[string]Collection{
		"one pass":     {Replicas: A | B | C, Passes: []Pass{withoutC}, Damages: 1, MayBeDamaged: A | B | C, CatchUp: true, Rewrite: true},
		"rival passes": {Replicas: A | B | C, Passes: []Pass{withoutC, withoutA}, Damages: 1, MayBeDamaged: A | B | C},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			collectionMustHold(t, scenario)
		})
	}
}

func TestEachCollectionWeaknessOfHealingHasACounterexample(t *testing.T) {
	if testing.Short() {
		t.Skip("it searches the states of the model")
	}
	t.Parallel()
	for name, weakness := range map[string]CollectionWeakness{
		"KeepsMarks":            KeepsMarks,
		"HealsWithoutThreshold": HealsWithoutThreshold,
		"TombstonesUnchecked":   TombstonesUnchecked,
		"StoresWhileDamaged":    StoresWhileDamaged,
		"VotesNotDrained":       VotesNotDrained,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			scenario := Collection{Weaken: weakness, Replicas: A | B | C, Passes: []Pass{withoutC, withoutA}, Damages: 1, MayBeDamaged: A | B}
			states, err := CheckCollection(scenario)
			if !errors.Is(err, ErrStaleRead) {
				t.Fatalf("got %v, want a stale read", err)
			}
			t.Logf("%d states: %v", states, err)
		})
	}
}
