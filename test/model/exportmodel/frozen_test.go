package exportmodel

import "testing"

func TestExportWithoutWritesIsASnapshot(t *testing.T) {
	t.Parallel()
	if survives, err := CheckFrozen(""); err != nil || !survives {
		t.Errorf("an export can replay a page after a handoff: %v; error: %v", survives, err)
	}
	for _, flaw := range []Flaw{SkipReplay, SkipHeadCheck, SkipKeyCheck} {
		if _, err := CheckFrozen(flaw); err == nil {
			t.Errorf("there is no counterexample if %s", flaw)
		}
	}
}
