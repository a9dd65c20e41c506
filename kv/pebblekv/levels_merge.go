package pebblekv

import (
	"bytes"
	"cmp"
	"context"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/thunderdb/thunderdb/internal/base/task"
)

// A joining node receives its keys in order. Its tables overlap no others, so Pebble would move them to the lowest level
// without merging them, and they would stay as small as they were flushed. So a large store merges them one level above.
const (
	// largeStore is the store size, in memtables, at which merging starts. It is roughly the capacity of the
	// levels that have small tables.
	largeStore = 400
	// A merge combines at least minMergedTables tables, and stops adding more once they are as large as
	// mergedMemTables memtables.
	minMergedTables = 4
	mergedMemTables = 4
)

// keepMergingTables merges small tables until the engine is closed.
func (e *engine) keepMergingTables(pause time.Duration) {
	merger := tableMerger{engine: e}
	task.New(e.stopping, e.log, task.Spec{Name: "merging of small tables"}).Run(task.Schedule{Pause: pause}, merger.step)
}

// tableMerger merges the small tables of an engine. Only one goroutine may use it.
type tableMerger struct {
	*engine
	handled uint64 // the number of tables that had entered the level at the last successful step
}

func (m *tableMerger) step(ctx context.Context) error {
	memTable := m.memTableBytes(m.room.total())
	if !allowsLargeTables(m.room.total()) || m.ledger.load().size() < largeStore*memTable || m.writable() != nil {
		return nil
	}
	metrics := m.db.Metrics()
	lowest := len(metrics.Levels) - 1
	entered := metrics.Levels[lowest-1].TablesMoved + metrics.Levels[lowest-1].TablesCompacted
	if entered == m.handled || m.tableBytes() < largeStore*memTable {
		return nil
	}
	levels, err := m.db.SSTables()
	if err != nil {
		return err
	}
	for _, run := range movableRuns(levels[lowest-1], levels[lowest], uint64(mergedMemTables*memTable)) {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		err = cmp.Or(err, m.db.Compact(ctx, run.Start, run.End, false))
	}
	if err == nil {
		m.handled = entered
	}
	return unexplained(err)
}

// movableRuns returns the inclusive key ranges of runs of adjacent tables in upper that overlap no table in
// lower. A run ends once it has limit bytes, or at the next table in lower. Both levels must be in key order.
func movableRuns(upper, lower []pebble.SSTableInfo, limit uint64) (runs []pebble.KeyRange) {
	var run []pebble.SSTableInfo
	var size uint64
	endRun := func() {
		if len(run) >= minMergedTables {
			runs = append(runs, pebble.KeyRange{Start: run[0].Smallest.UserKey, End: run[len(run)-1].Largest.UserKey})
		}
		run = run[:0]
		size = 0
	}
	for _, t := range upper {
		for len(lower) > 0 && bytes.Compare(lower[0].Largest.UserKey, t.Smallest.UserKey) < 0 {
			lower = lower[1:]
			endRun()
		}
		if len(lower) > 0 && bytes.Compare(lower[0].Smallest.UserKey, t.Largest.UserKey) <= 0 {
			endRun()
			continue
		}
		run = append(run, t)
		size += t.Size
		if size >= limit {
			endRun()
		}
	}
	return runs
}
