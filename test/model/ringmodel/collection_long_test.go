//go:build long && !race

package ringmodel

import "testing"

func TestLargeCollectionSearches(t *testing.T) {
	rivals := []Pass{withoutC, withoutA}
	for name, scenario := range map[string]Collection{
		"two deletes":       {Replicas: A | B | C, Passes: rivals, NewDelete: true, CatchUp: true, Rewrite: true, Flush: true},
		"four replicas":     {Replicas: A | B | C | D, Passes: []Pass{firstThree}, NewWrite: true, CatchUp: true, Rewrite: true},
		"five replicas":     {Replicas: fiveNodes, Passes: []Pass{firstThree, {Leader: C, With: D | E}}, CatchUp: true},
		"five become three": {Replicas: fiveNodes, Next: A | D | E, Passes: []Pass{firstThree}},
		"a replica moves":   {Replicas: A | B | C, Next: A | C | D, Passes: []Pass{withoutC}, NewDelete: true},
		"stalled rebalance": {Replicas: A | B | C, Next: A | C | D, Passes: []Pass{withoutC, {Leader: A, With: B | D, Joint: true}}},
	} {
		t.Run(name, func(t *testing.T) { collectionMustHold(t, scenario) })
	}
}
