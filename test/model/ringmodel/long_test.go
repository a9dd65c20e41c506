//go:build long && !race

package ringmodel

import "testing"

var (
	joinThenLeave  = []Ring{three, withD, {A | C | D, A | C | D, 0}}
	joinThenForget = []Ring{three, withD, {A | B | C, A | B | C, D}}
	twoForgets     = []Ring{{A | B | C | D | E, A | B | C, 0}, {B | C | D | E, B | C | D, A}, {C | D | E, C | D | E, B}}
)

// These searches have up to 20 million states. They run one at a time to limit memory use.
func TestLargeSearches(t *testing.T) {
	for name, scenario := range map[string]Scenario{
		"join with reads":                 {Rings: join, Reads: true},
		"join with a slow read":           {Rings: join, SlowRead: true},
		"leave with reads":                {Rings: leave, Reads: true},
		"forget with reads":               {Rings: forget, Reads: true},
		"replace with reads":              {Rings: replace, Reads: true, MayFail: A},
		"replace with two writes":         {Rings: replace, TwoWrites: true},
		"grow with reads":                 {Rings: grow, Overlap: true, Reads: true},
		"shrink with reads":               {Rings: shrink, Reads: true},
		"two writes with reads":           {Rings: moreReplicas, TwoWrites: true, Reads: true},
		"two join while a node fails":     {Rings: twoJoin, MayFail: A | B | C | D | E},
		"a replica regains the key":       {Rings: joinThenLeave},
		"joining node is forgotten":       {Rings: joinThenForget, Overlap: true},
		"full, join with reads":           {Rings: join, Reads: true, Full: A | B | C},
		"full, one replica only":          {Rings: join, Restart: true, Full: B},
		"full, two join":                  {Rings: twoJoin, Full: A | B | C},
		"full, join then leave":           {Rings: joinThenLeave, Full: A | B | C | D},
		"full, joining node is forgotten": {Rings: joinThenForget, Overlap: true, Full: A | B | C},
		"by a majority, join":             {Rings: join, ByMajority: true, MayFail: A | B | C | D},
		"by a majority, leave":            {Rings: leave, ByMajority: true, MayFail: B | C | D},
		"the key stays, then moves":       {Rings: []Ring{three, four, withD}, Overlap: true},
		"two members are forgotten":       {Rings: twoForgets},
	} {
		t.Run(name, func(t *testing.T) { mustHold(t, scenario) })
	}
}
