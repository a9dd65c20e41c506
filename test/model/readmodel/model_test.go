package readmodel

import "testing"

func TestValidatedReadIsAtomic(t *testing.T) {
	t.Parallel()
	if err := Check(None); err != nil {
		t.Fatal(err)
	}
}

func TestEachRuleIsNeeded(t *testing.T) {
	t.Parallel()
	for _, flaw := range []Flaw{EarlyValidate, IgnoreClaims, IgnoreExpiry, IgnoreDropped, IgnoreFlushing} {
		if Check(flaw) == nil {
			t.Errorf("there is no counterexample if %s", flaw)
		}
	}
}
