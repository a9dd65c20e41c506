package origin

import (
	"testing"

	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/txn/storage"
)

func TestCoordinatorLeavesLargeGrowthToTheExecutor(t *testing.T) {
	t.Parallel()
	d := NewDiverter(DiverterConfig{Store: &storage.Store{Memory: work.Fixed(512 << 20)}})
	if d.mayMake(0, 2*storage.ChunkBytes) {
		t.Error("a coordinator may grow a value by two chunks")
	}
	if !d.mayMake(2*storage.ChunkBytes, storage.ChunkBytes) {
		t.Error("an idle coordinator may not return a large value, or grow one by a chunk")
	}
}
