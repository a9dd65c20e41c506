package divert

import (
	"testing"

	"github.com/thunderdb/thunderdb/internal/base/work"
	"github.com/thunderdb/thunderdb/internal/engine/txn/storage"
)

func TestCoordinatorLeavesLargeGrowthToTheExecutor(t *testing.T) {
	t.Parallel()
	d := New(Config{Store: &storage.Store{Memory: work.Fixed(512 << 20)}})
	if d.mayMake(0, 2*storage.ChunkBytes) {
		t.Error("a coordinator may grow a value by two chunks")
	}
	if !d.mayMake(2*storage.ChunkBytes, storage.ChunkBytes) {
		t.Error("an idle coordinator may not return a large value, or grow one by a chunk")
	}
}
