package pebblekv

import (
	"bytes"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// A store of 64 GiB is compacted in ranges that cover every table and stay within the limit.
func TestReclaimStepsDoNotGrowWithTheStore(t *testing.T) {
	t.Parallel()
	const tableSize, limit = 8 << 20, maxReserve / stepShare
	c := config{partitions: 4096}
	tables := make([]pebble.SSTableInfo, 2*c.partitions)
	for i := range tables {
		tables[i].Size, tables[i].Largest.UserKey = tableSize, appendEntryKey(nil, i%c.partitions, []byte{byte(i / c.partitions)})
	}
	end := []byte{0}
	for _, step := range c.reclaimSteps(tables, limit) {
		size := 0
		for ; len(tables) > 0 && bytes.Compare(tables[0].Largest.UserKey, step.End) < 0; tables = tables[1:] {
			size += tableSize
		}
		if size == 0 || size > limit || !bytes.Equal(step.Start, end) {
			t.Fatalf("step from %x to %x has %d bytes and follows %x", step.Start, step.End, size, end)
		}
		end = step.End
	}
	if len(tables) > 0 {
		t.Errorf("%d tables are in no step", len(tables))
	}
}

func TestHeadroomGrowsWithTheStore(t *testing.T) {
	t.Parallel()
	usage := vfs.DiskUsage{TotalBytes: 1000 << 30, UsedBytes: 800 << 30}
	for stored, want := range map[int64]int64{1 << 30: 256 << 20, 160 << 30: 10 << 30, 8000 << 30: 50 << 30} {
		var r room
		r.ledger.Store(&ledger{sum: counts{bytes: stored}})
		if got := r.kept(forValue, usage) - r.kept(forJoin, usage); got != want {
			t.Errorf("a store of %d bytes has a headroom of %d, want %d", stored, got, want)
		}
	}
}
