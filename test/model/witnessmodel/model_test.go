package witnessmodel

import "testing"

func TestExactlyTheWitnessedRollbacksAreFound(t *testing.T) {
	t.Parallel()
	if err := Check(None); err != nil {
		t.Fatal(err)
	}
}

func TestEachRuleIsNeeded(t *testing.T) {
	t.Parallel()
	for _, flaw := range []Flaw{OnlyCount, OnlyRun, AnnounceUnsaved, ReplaceUnchecked, TrimUnchecked, KeepEra} {
		if Check(flaw) == nil {
			t.Errorf("there is no counterexample if %s", flaw)
		}
	}
}
