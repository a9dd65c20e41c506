package exportmodel

import "testing"

func TestExportIsASnapshotAcrossTakeovers(t *testing.T) {
	t.Parallel()
	states, survives, err := Check("")
	t.Logf("%d states", states)
	if err != nil || !survives {
		t.Errorf("an export can survive a takeover: %v; error: %v", survives, err)
	}
}

func TestEachRuleIsNeeded(t *testing.T) {
	t.Parallel()
	for _, flaw := range []Flaw{IgnoreEpoch, IgnoreCoverage, ReopenUnsealed, SkipFinalCheck, PreferExecutors} {
		if _, _, err := Check(flaw); err == nil {
			t.Errorf("there is no counterexample if %s", flaw)
		}
	}
}
