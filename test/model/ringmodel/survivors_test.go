//go:build !race

package ringmodel

import (
	"errors"
	"testing"
)

func TestRewriteBySurvivors(t *testing.T) {
	t.Parallel()
	majority := func(some, old, _ Set) bool { return some.hasMajorityOf(old) }
	allSurvivors := func(some, _, survivors Set) bool { return some&survivors == survivors }
	oneSurvivor := func(some, _, survivors Set) bool { return some&survivors != 0 }
	for name, c := range map[string]struct {
		Rewrite
		want error
	}{
		"one of two survives":       {Rewrite{Old: A | B, New: A | C, Enough: MajorityOrSurvivors}, nil},
		"two of three survive":      {Rewrite{Old: A | B | C, New: A | B | D, Enough: MajorityOrSurvivors}, nil},
		"two of four survive":       {Rewrite{Old: A | B | C | D, New: A | B | E, Enough: MajorityOrSurvivors}, nil},
		"only a majority of two":    {Rewrite{Old: A | B, New: A | C, Enough: majority}, ErrStuck},
		"only a majority of four":   {Rewrite{Old: A | B | C | D, New: A | B | E, Enough: majority}, ErrStuck},
		"one of two survivors":      {Rewrite{Old: A | B | C | D, New: A | B | E, Enough: oneSurvivor}, ErrStaleRead},
		"the one survivor of three": {Rewrite{Old: A | B | C, New: A | D, Enough: allSurvivors}, ErrStaleRead},
		"too few survivors wait":    {Rewrite{Old: A | B | C, New: A | D, Enough: MajorityOrSurvivors}, ErrStuck},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			states, err := CheckRewrite(c.Rewrite)
			if !errors.Is(err, c.want) {
				t.Errorf("got %v after %d states, want %v", err, states, c.want)
			}
		})
	}
}

func TestFailingWritersStarveTheSurvivorsWithoutAPreVote(t *testing.T) {
	t.Parallel()
	scenario := Rewrite{Old: A | B | C | D, New: A | B | E, Enough: MajorityOrSurvivors, Writers: A | B}
	if _, err := CheckRewrite(scenario); err != nil {
		t.Error(err)
	}
	scenario.NoPreVote = true
	if _, err := CheckRewrite(scenario); !errors.Is(err, ErrStuck) {
		t.Errorf("got %v, want a stuck rebalance", err)
	}
}
