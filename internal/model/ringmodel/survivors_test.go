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
		"one of two survives":       {Rewrite{A | B, A | C, MajorityOrSurvivors}, nil},
		"two of three survive":      {Rewrite{A | B | C, A | B | D, MajorityOrSurvivors}, nil},
		"two of four survive":       {Rewrite{A | B | C | D, A | B | E, MajorityOrSurvivors}, nil},
		"only a majority of two":    {Rewrite{A | B, A | C, majority}, ErrStuck},
		"only a majority of four":   {Rewrite{A | B | C | D, A | B | E, majority}, ErrStuck},
		"one of two survivors":      {Rewrite{A | B | C | D, A | B | E, oneSurvivor}, ErrStaleRead},
		"the one survivor of three": {Rewrite{A | B | C, A | D, allSurvivors}, ErrStaleRead},
		"too few survivors wait":    {Rewrite{A | B | C, A | D, MajorityOrSurvivors}, ErrStuck},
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
