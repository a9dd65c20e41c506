package pebblekv

import (
	"cmp"
	"context"
	"sort"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/base/task"
	"github.com/thunderdb/thunderdb/internal/store/derived"
)

// The oldest periods of the index are dropped:
//
//  1. When they are older than the retention time set by SetReach.
//  2. When the change records take more than 1/indexShare of the SSTables' size. So much has then been written
//     since those periods that a full scan is not much more expensive than using the index.
//  3. When the disk is full, or a rebuild is short of space. No changes are recorded until that has ended.
const (
	indexShare = 8
	// fullDiskLead is how far into the future the recording of changes is suspended on a full disk (rule 3). It
	// is long enough to last until the next check.
	fullDiskLead = 10 * time.Second
)

// SetReach implements [derived.Index].
func (x indexes) SetReach(reach time.Duration) { x.cfg.indexReach.Store(int64(reach)) }

// horizonAt returns the time before which changes need no records.
func (e *engine) horizonAt(now time.Time) int64 {
	usage, err := e.fs.GetDiskUsage(e.dir)
	isFull := err == nil && usage.TotalBytes > 0 && int64(usage.AvailBytes) < e.room.kept(forValue, usage)+minMemTable
	if isFull || (e.space.tight && !e.sums.AllBuilt(e.partitions)) {
		return now.Add(fullDiskLead).UnixMilli()
	}
	reach := cmp.Or(time.Duration(e.indexReach.Load()), derived.DefaultReach)
	return roundDown(now.Add(-reach).UnixMilli(), longestPeriod) // Rounding makes range deletions rare.
}

// keepIndexTrimmed drops periods until the engine is closed.
func (e *engine) keepIndexTrimmed() {
	sleep.For(e.stopping, e.pace.reclaimCheck) // Give the node time to call SetReach after opening the store.
	task.New(e.stopping, e.log, reclaimTask).Run(task.Schedule{Every: e.pace.reclaimCheck}, func(ctx context.Context) error {
		if e.writable() != nil {
			return task.ErrSkipped
		}
		return unexplained(e.trimIndex(ctx, time.Now()))
	})
}

// trimIndex drops the oldest periods according to the rules above, and compacts their range unless it is negligible.
func (e *engine) trimIndex(ctx context.Context, now time.Time) error {
	horizon := e.horizonAt(now)
	e.periods.horizon.Store(horizon)
	covered := e.periods.current.Load()
	excess, err := e.excessPeriods(covered.periods)
	if err != nil {
		return err
	}
	due := max(excess, covered.search(max(horizon, covered.floor)))
	if due == 0 {
		return nil
	}
	last := covered.periods[due-1]
	if err := e.periods.dropThrough(last); err != nil {
		return err
	}
	dropped := changesThrough(last)
	size, err := e.db.EstimateDiskUsage(dropped.Start, dropped.End)
	if err != nil || int64(size) < e.leastGarbage() {
		return err
	}
	if err := e.flushMemTables(ctx); err != nil {
		return err
	}
	return e.db.Compact(ctx, dropped.Start, dropped.End, false)
}

// excessPeriods returns how many of the oldest periods to drop because the index is too large (rule 2).
// Dropping them leaves a quarter of the size limit free for new records.
func (e *engine) excessPeriods(periods []*period) (count int, err error) {
	bytesFrom := func(i int) int64 {
		size, failed := e.db.EstimateDiskUsage(appendChangeKey(nil, periods[i].start, 0, nil), []byte{prefixChanges + 1})
		err = cmp.Or(err, failed)
		return int64(size)
	}
	limit := max(e.tableBytes()/indexShare, e.memTableBytes(e.room.total())/2)
	if len(periods) > 0 && bytesFrom(0) > limit {
		count = sort.Search(len(periods), func(i int) bool { return bytesFrom(i) <= limit-limit/4 })
	}
	return count, err
}
