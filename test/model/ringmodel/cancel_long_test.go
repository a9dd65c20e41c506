//go:build long && !race

package ringmodel

import "testing"

// These searches run one at a time to limit memory use.
func TestLargeSearchesWithCancellation(t *testing.T) {
	withoutA := Ring{B | C | D, B | C | D, 0}
	for name, scenario := range map[string]Scenario{
		"join":                    {Rings: []Ring{three, withD, three}},
		"leave":                   {Rings: []Ring{four, withoutA, four}},
		"stuck join, with damage": {Rings: []Ring{three, withD, three}, Stuck: D, Damages: 1, MayBeDamaged: B},
		"a replica is kept":       {Rings: []Ring{four, withoutA, {A | B | C | D, A | C | D, 0}}, Stuck: D},
		"a join rescues a forget": {Rings: []Ring{four, forget[1], {B | C | D | E, B | C | E, A}}, Stuck: D},
		"the later of two rings": {
			Rings:         []Ring{onA, {A | B, B, 0}, {A | B | C, C, 0}, {A | B, B, 0}},
			Cancellations: []Cancellation{{First: 3, By: 4}},
			StrictSync:    true,
			Overlap:       true,
		},
	} {
		if scenario.Cancellations == nil {
			scenario.Cancellations = secondRing
		}
		t.Run(name, func(t *testing.T) { mustHold(t, scenario) })
	}
}
