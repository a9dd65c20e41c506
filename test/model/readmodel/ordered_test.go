package readmodel

import "testing"

func TestPipelinedReadsTakeEffectInOrder(t *testing.T) {
	t.Parallel()
	if err := CheckOrdered(None); err != nil {
		t.Fatal(err)
	}
}

// A key that changes and then changes back does no harm to two reads. TestEachRuleIsNeeded has those flaws.
func TestEachRuleOfPipelinedReadsIsNeeded(t *testing.T) {
	t.Parallel()
	for _, flaw := range []Flaw{NoSecondRound, KeepLater, EarlyValidate, IgnoreClaims, IgnoreExpiry} {
		if CheckOrdered(flaw) == nil {
			t.Errorf("there is no counterexample if %s", flaw)
		}
	}
}
