//go:build long && !race

package ringmodel

import "testing"

func TestLargeSearchesWithDamage(t *testing.T) {
	const anyNode = A | B | C | D
	five := []Ring{{fiveNodes, fiveNodes, 0}}
	for name, scenario := range map[string]Scenario{
		"two writes":                {Rings: settledThree, Damages: 2, MayBeDamaged: anyNode, TwoWrites: true, Reads: true},
		"five replicas":             {Rings: five, Damages: 3, MayBeDamaged: fiveNodes},
		"one replica becomes three": {Rings: oneToThree, Damages: 1, MayBeDamaged: anyNode},
		"join":                      {Rings: join, Damages: 1, MayBeDamaged: anyNode, StrictSync: true},
		"join, twice":               {Rings: join, Damages: 2, MayBeDamaged: anyNode},
		"join a full cluster":       {Rings: join, Damages: 1, MayBeDamaged: anyNode, Full: A | B | C},
		"leave":                     {Rings: leave, Damages: 1, MayBeDamaged: anyNode},
		"forget":                    {Rings: forget, Damages: 1, MayBeDamaged: anyNode, MayFail: A},
		"replace":                   {Rings: replace, Damages: 1, MayBeDamaged: anyNode, MayFail: A},
		"grow":                      {Rings: grow, Overlap: true, Damages: 1, MayBeDamaged: anyNode},
		"shrink":                    {Rings: shrink, Damages: 1, MayBeDamaged: anyNode},
		"more replicas, slow read":  {Rings: moreReplicas, Damages: 1, MayBeDamaged: anyNode, Reads: true, SlowRead: true},
		"fewer replicas, restart":   {Rings: fewerReplicas, Damages: 1, MayBeDamaged: anyNode, Reads: true, Restart: true},
	} {
		t.Run(name, func(t *testing.T) { mustHold(t, scenario) })
	}
}

func TestHealingMustStartOverWhenItsRingsChange(t *testing.T) {
	mustMissAWrite(t, Scenario{Weaken: NoStartOver, Rings: replace, Damages: 1, MayBeDamaged: B})
}

// A node that has left is no member, so only its report of done can wait for its requests.
func TestDrainingAllMembersMissesANodeThatHasLeft(t *testing.T) {
	mustMissAWrite(t, Scenario{Weaken: DoneEarly, DrainMembers: true, Rings: leave, Damages: 1, MayBeDamaged: B})
}

func TestLargeCollectionSearchesWithDamage(t *testing.T) {
	const anyNode = A | B | C | D
	one := []Pass{withoutC}
	rivals := []Pass{withoutC, withoutA}
	joint := []Pass{{Leader: A, With: B | D, Joint: true}}
	for name, scenario := range map[string]Collection{
		"twice":              {Replicas: A | B | C, Passes: one, Damages: 2, MayBeDamaged: anyNode, NewWrite: true, CatchUp: true, Rewrite: true},
		"rivals and a put":   {Replicas: A | B | C, Passes: rivals, Damages: 1, MayBeDamaged: anyNode, NewWrite: true, CatchUp: true, Rewrite: true},
		"rivals and deletes": {Replicas: A | B | C, Passes: rivals, Damages: 1, MayBeDamaged: anyNode, NewDelete: true, Flush: true},
		"rivals, twice":      {Replicas: A | B | C, Passes: rivals, Damages: 2, MayBeDamaged: anyNode},
		"all take part":      {Replicas: A | B | C, Passes: []Pass{withAll}, Damages: 2, MayBeDamaged: anyNode, NewWrite: true},
		"a replica moves":    {Replicas: A | B | C, Next: A | C | D, Passes: one, Damages: 1, MayBeDamaged: anyNode},
		"during a rebalance": {Replicas: A | B | C, Next: B | C | D, Passes: joint, Damages: 1, MayBeDamaged: anyNode},
	} {
		t.Run(name, func(t *testing.T) { collectionMustHold(t, scenario) })
	}
}

func TestLargeRepairSearches(t *testing.T) {
	repairsMustHold(t, everyRepair(3, 2)...)
	repairsMustHold(t, everyRepair(4, 1)...)
	repairsMustHold(t, everyRepair(5, 1)...)
	repairsMustHold(t, Repair{Old: A | B | C, New: A | D, Damaged: A | D})
	repairsMustHold(t, Repair{Old: fiveNodes, New: A | B, Damaged: A | B})
}
