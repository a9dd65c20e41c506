//go:build !race

package ringmodel

import (
	"errors"
	"testing"
)

// firstNodes returns the set of the first count nodes.
func firstNodes(count int) Set { return 1<<count - 1 }

// everyRepair returns each change of a key's replicas that involves exactly a number of nodes, with each choice
// of the damaged ones. It omits the scenarios that differ only in the names of the nodes.
func everyRepair(nodes, damaged int) (all []Repair) {
	type shape struct{ old, leaving, damagedOld, damagedNew int }
	seen := map[shape]bool{}
	for old := 1; old <= nodes; old++ {
		for leaving := 0; leaving <= old && leaving < nodes; leaving++ {
			for _, victims := range subsets(firstNodes(nodes), damaged) {
				r := Repair{Old: firstNodes(old), New: firstNodes(nodes) &^ firstNodes(leaving), Damaged: victims}
				key := shape{old, leaving, (victims & r.Old).size(), (victims & r.New).size()}
				if !seen[key] {
					seen[key] = true
					all = append(all, r)
				}
			}
		}
	}
	return all
}

func repairsMustHold(t *testing.T, scenarios ...Repair) {
	t.Helper()
	total := 0
	for _, r := range scenarios {
		states, err := CheckRepair(r)
		if err != nil {
			t.Fatalf("%+v: %v", r, err)
		}
		total += states
	}
	t.Logf("%d scenarios, %d states", len(scenarios), total)
}

func TestRepairEndsDuringEveryRingChange(t *testing.T) {
	if testing.Short() {
		t.Skip("it searches the states of the model")
	}
	t.Parallel()
	repairsMustHold(t, everyRepair(2, 2)...)
	repairsMustHold(t, everyRepair(3, 1)...)
	repairsMustHold(t, Repair{Old: A | B, New: B | C, Damaged: B | C})
	repairsMustHold(t, Repair{Old: A | B | C | D, New: A | B | C | D, Damaged: A | B})
	repairsMustHold(t, Repair{Old: A | B | C | D, New: A | B | C, Removed: D, Damaged: A})
}

func TestEachWeaknessOfTheRewriteHasACounterexample(t *testing.T) {
	t.Parallel()
	const fourNodes = A | B | C | D
	for name, c := range map[string]struct {
		scenario Repair
		weakness RepairWeakness
		want     error
	}{
		"three replicas become two":   {Repair{Old: A | B | C, New: A | B, Damaged: A}, NoPromiseWhileDamaged, ErrStuck},
		"three replicas become one":   {Repair{Old: A | B | C, New: A, Damaged: A}, NoPromiseWhileDamaged, ErrStuck},
		"two of four are damaged":     {Repair{Old: fourNodes, New: fourNodes, Damaged: A | B}, NoPromiseWhileDamaged, ErrStuck},
		"one of four is also removed": {Repair{Old: fourNodes, New: A | B | C, Removed: D, Damaged: A}, NoPromiseWhileDamaged, ErrStuck},
		"NoIntactQuorum":              {Repair{Old: A | B | C, New: A | B, Damaged: A}, NoIntactQuorum, ErrStaleRead},
		"OnlyReadRing":                {Repair{Old: A | B | C, New: A}, OnlyReadRing, ErrStaleRead},
		"IgnoresMovedReads":           {Repair{Old: A, New: B | C | D, Damaged: B}, IgnoresMovedReads, ErrStaleRead},
		"HidesPartialCopy":            {Repair{Old: A | B, New: B | C, Damaged: B | C}, HidesPartialCopy, ErrStaleRead},
		"FloorReplacesEveryPromise":   {Repair{Old: A | B, New: B | C, Damaged: B | C}, FloorReplacesEveryPromise, ErrStaleRead},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c.scenario.Weaken = c.weakness
			states, err := CheckRepair(c.scenario)
			if !errors.Is(err, c.want) {
				t.Fatalf("got %v, want %v", err, c.want)
			}
			t.Logf("%d states: %v", states, err)
		})
	}
}
