//go:build long && !race

package replica

import "testing"

// These searches run one at a time to limit memory use.
func TestLargeSearchesOfPromisesAfterDamage(t *testing.T) {
	for name, rules := range map[string]modelRules{
		"twice":      {damage: damageRules{times: 2}},
		"far ballot": {damage: damageRules{times: 1}, far: true},
		"followed":   {damage: damageRules{times: 1}, follow: 6},
		"repair":     {damage: damageRules{times: 1, noRestarts: true}, repair: true},
	} {
		t.Run(name, func(t *testing.T) { rules.check(t, nil) })
	}
}
