package witnessmodel

import "testing"

func TestEveryMajoritySeesTheNewestStateAfterABackfill(t *testing.T) {
	t.Parallel()
	if err := CheckBackfill(None); err != nil {
		t.Fatal(err)
	}
}

func TestEachRuleOfTheBackfillIsNeeded(t *testing.T) {
	t.Parallel()
	for _, flaw := range []Flaw{VoteAtOnce, CopyFromMajority, KeepObsolete, KeepOwnMark, IgnoreThreshold} {
		if CheckBackfill(flaw) == nil {
			t.Errorf("there is no counterexample if %s", flaw)
		}
	}
}
