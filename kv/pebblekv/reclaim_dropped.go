package pebblekv

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/base/task"
)

const (
	// droppedRemainder is the size on disk below which a dropped partition is not compacted. The estimate of an empty
	// range includes a block of each level.
	droppedRemainder = 32 << 10
	// busyRest is the ratio of pause time to compaction time while the store is busy.
	busyRest = 9
)

// releaseDropped starts to free the space of partitions whose ranges were just deleted.
func (e *engine) releaseDropped(ctx context.Context) error {
	defer e.garbage.dropped.Store(true)
	if e.room.admit(forValue, 0, time.Now()) != nil { // The disk is full, so request a full compaction.
		sleep.Wake(e.garbage.urgent)
		if !e.room.spares(int(e.memTableBytes(e.room.total()))) {
			return nil
		}
	}
	if err := e.flushMemTables(ctx); err != nil {
		return cmp.Or(ctx.Err(), e.mapError("flush", err))
	}
	return nil
}

// droppedReclaim compacts the tables that dropped partitions share with others. It runs even under load,
// because a node is often added to free space. It finds dropped partitions from the SSTables' metadata, so it
// resumes after a restart. Only one goroutine may use it.
type droppedReclaim struct {
	*idleReclaim // provides the clock and the measurement of the write load

	outcome *task.Task
	nextTry time.Time
}

func newDroppedReclaim(idle *idleReclaim) *droppedReclaim {
	e := idle.engine
	e.garbage.dropped.Store(true)
	return &droppedReclaim{idleReclaim: idle, outcome: task.New(e.stopping, e.log, reclaimTask)}
}

// compactIfDue compacts the ranges of dropped partitions, if any may have been dropped since it last succeeded.
func (r *droppedReclaim) compactIfDue(ctx context.Context) {
	e := r.engine
	due := e.garbage.dropped.Load() && !r.now().Before(r.nextTry) && e.placement.refusal() == nil
	if !due || !e.db.Metrics().Table.InitialStatsCollectionComplete {
		return
	}
	e.garbage.dropped.Store(false)
	err := r.compactDropped(ctx)
	if err != nil {
		e.garbage.dropped.Store(true)
	}
	if ctx.Err() != nil || errors.Is(err, errInterrupted) {
		return
	}
	r.outcome.Report(unexplained(err))
	if err != nil {
		r.nextTry = r.now().Add(firstReclaimRetry)
	}
}

// compactDropped compacts the range of each dropped partition, with pauses in between. It returns
// errInterrupted if it had to stop early, and otherwise the first error.
func (r *droppedReclaim) compactDropped(ctx context.Context) error {
	e := r.engine
	partitions, failure := e.droppedPartitions()
	for _, p := range partitions {
		if !e.hasNoEntries(p) { // The partition has received new entries.
			continue
		}
		span := partitionSpan(p)
		if size, err := e.db.EstimateDiskUsage(span.Start, span.End); err == nil && size < droppedRemainder {
			continue
		}
		began := r.now()
		e.garbage.working.Store(true)
		failure = cmp.Or(failure, e.db.Compact(ctx, span.Start, span.End, false))
		e.garbage.working.Store(false)
		rest := r.now().Sub(began)
		if !r.idle() {
			rest *= busyRest
		}
		if !r.pause(ctx, rest) {
			return errInterrupted
		}
	}
	return failure
}

// droppedPartitions returns the empty partitions in the tables that may have range deletions.
func (e *engine) droppedPartitions() (partitions []int, err error) {
	tables, err := e.tables()
	for i := range tables {
		t := &tables[i]
		statsLoaded := t.TableStats.NumEntries > 0
		if statsLoaded && t.TableStats.RangeDeletionsBytesEstimate == 0 {
			continue
		}
		partitions = append(partitions, e.extentOf(t.Smallest.UserKey, t.Largest.UserKey).Closed...)
	}
	slices.Sort(partitions)
	return slices.DeleteFunc(slices.Compact(partitions), func(p int) bool { return !e.hasNoEntries(p) }), err
}

func (e *engine) hasNoEntries(partition int) bool {
	held, _, known := e.droppable(partition)
	return known && held.entries == 0
}
