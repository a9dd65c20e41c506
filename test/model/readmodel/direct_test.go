package readmodel

import "testing"

func TestDirectReadsNoticeAPurgedKey(t *testing.T) {
	t.Parallel()
	if err := CheckDirect(None); err != nil {
		t.Error(err)
	}
	for _, flaw := range []Flaw{OwnThreshold, HighestThreshold, EarlyThreshold, LateThreshold} {
		if CheckDirect(flaw) == nil {
			t.Errorf("there is no counterexample if %s", flaw)
		}
	}
}
