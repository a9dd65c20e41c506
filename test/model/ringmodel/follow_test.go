//go:build !race

package ringmodel

import (
	"errors"
	"testing"
)

func TestRemovalDuringARebalanceNeedsReadsToFollow(t *testing.T) {
	t.Parallel()
	scenario := Scenario{Rings: []Ring{{A | B | C, A, 0}, three, {A | B, A | B, C}}, Overlap: true, StrictSync: true}
	mustHold(t, scenario)
	scenario.Weaken = NoFollow
	if _, err := Check(scenario); !errors.Is(err, ErrStuck) {
		t.Errorf("got %v, want a stuck rebalance", err)
	}
}
