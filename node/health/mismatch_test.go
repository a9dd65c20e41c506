package health

import (
	"slices"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/internal/vocab/netdiag"
	"github.com/thunderdb/thunderdb/internal/vocab/problemkind"
	"github.com/thunderdb/thunderdb/internal/vocab/remedy"
	"github.com/thunderdb/thunderdb/membership"
)

func TestMismatchedMemberIsNotTakenForLost(t *testing.T) {
	t.Parallel()
	kinds := map[netdiag.Outcome]string{netdiag.OtherKey: problemkind.TokenMismatch, netdiag.OtherVersion: problemkind.IncompatibleVersion}
	for name, test := range map[string]struct {
		down       []uint64
		running    []string
		quarantine Quarantine
		state      State
		startS2    bool
	}{
		"one member":              {down: []uint64{3}, running: []string{"s3"}, state: Degraded},
		"all other members":       {down: []uint64{2, 3}, running: []string{"s2", "s3"}, state: Down},
		"another member is down":  {down: []uint64{2, 3}, running: []string{"s3"}, state: Down, startS2: true},
		"this node has lost data": {down: []uint64{2, 3}, running: []string{"s2", "s3"}, quarantine: Held, state: Down},
	} {
		for outcome, kind := range kinds {
			v := sightOf(t, 1, 2, 3)
			v.kill(0, test.down...)
			report := &netdiag.Report{}
			for _, node := range test.running {
				report.Mismatches = append(report.Mismatches, netdiag.Mismatch{Node: node, Outcome: outcome})
			}
			v.Stats["s1"] = Stats{Network: report, Quarantine: test.quarantine}

			problems := WithDataLoss(v.WithNetwork(v.Problems()), v.State, v.Pool, v.Stats, nil)
			if got := problems[0]; got.Kind != kind || got.State != test.state {
				t.Errorf("%s, %s: the headline is %+v", name, outcome, got)
			}
			startsS2 := false
			for _, p := range problems {
				startsS2 = startsS2 || p.Advice.Has(remedy.StartNodes, "s2")
				if p.Do == "" || strings.Contains(p.Do, "`thunderdb") || p.Advice.Has(remedy.StartNodes, "s3") {
					t.Errorf("%s, %s: wrong advice in %+v", name, outcome, p)
				}
			}
			if startsS2 != test.startS2 {
				t.Errorf("%s, %s: the advice to start s2 is wrong in %+v", name, outcome, problems)
			}
		}
	}
}

func TestOutdatedMismatchesAreIgnored(t *testing.T) {
	t.Parallel()
	v := sightOf(t, 1, 2, 3)
	v.Stats["s2"] = Stats{Network: &netdiag.Report{Mismatches: []netdiag.Mismatch{
		{Node: "s3", Outcome: netdiag.OtherKey}, {Node: "removed", Outcome: netdiag.OtherKey},
	}}}
	if got := v.WithNetwork(v.Problems()); len(got) > 0 {
		t.Errorf("got %+v", got)
	}
}

func TestMemberBelowTheFeatureLevelIsNotTakenForOverloaded(t *testing.T) {
	t.Parallel()
	v := sightOf(t, 1, 2, 3)
	nodes := slices.Clone(v.Pool.Nodes())
	for i := range nodes[:2] {
		nodes[i].Levels.Supported = 3
		nodes[i].Levels.Required = 3
	}
	v.Pool = membership.NewView(nodes)
	delete(v.Stats, "s3")
	if got := v.Problems()[0]; !got.Advice.Has(remedy.Upgrade, "s3") {
		t.Errorf("the headline is %+v", got)
	}
}
