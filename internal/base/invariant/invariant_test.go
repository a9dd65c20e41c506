package invariant

import "testing"

func TestViolatedPanicsWithNameAndFacts(t *testing.T) {
	t.Parallel()
	defer func() {
		const want = "invariant violated: the fence only rises: from 7 to 5"
		if got := recover(); got != want {
			t.Errorf("got panic %v, want %q", got, want)
		}
	}()
	Violated("the fence only rises", "from %d to %d", 7, 5)
}
