package txn

import "testing"

func TestCoordinatorLeavesLargeGrowthToTheExecutor(t *testing.T) {
	t.Parallel()
	l := New(Config{})
	if l.mayMake(0, 2*chunkBytes) {
		t.Error("a coordinator may grow a value by two chunks")
	}
	if !l.mayMake(2*chunkBytes, chunkBytes) {
		t.Error("an idle coordinator may not return a large value, or grow one by a chunk")
	}
}
