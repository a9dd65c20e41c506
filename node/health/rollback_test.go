package health

import (
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/node/internal/witness"
)

func TestAdviceNamesMixedCollectionsOnlyWithMoreMembersThanReplicas(t *testing.T) {
	t.Parallel()
	resumed := Stats{Rollback: &witness.Report{Witness: "s2", Accepted: true}}
	rebuilt := Stats{Rollback: &witness.Report{Witness: "s2"}}
	three := []uint64{1, 2, 3}
	four := []uint64{1, 2, 3, 4}
	for name, c := range map[string]struct {
		members           []uint64
		stats             Stats
		mixes, overwrites bool
	}{
		"resumed among three":          {members: three, stats: resumed, overwrites: true},
		"resumed among four":           {members: four, stats: resumed, mixes: true, overwrites: true},
		"rebuilt among four":           {members: four, stats: rebuilt},
		"about to recover among three": {members: three, stats: Stats{Quarantine: Held}},
		"about to recover among four":  {members: four, stats: Stats{Quarantine: Held}, mixes: true, overwrites: true},
	} {
		v := sightOf(t, c.members...)
		v.Stats["s1"] = c.stats
		advice := WithDataLoss(v.Problems(), v.State, v.Pool, v.Stats, nil)[0].Do
		if strings.Contains(advice, "large collections") != c.mixes || strings.Contains(advice, "--overwrite") != c.overwrites {
			t.Errorf("%s: the advice is %q", name, advice)
		}
	}
}
