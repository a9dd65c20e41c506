package pebblekv

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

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
func (r *reclaimer) releaseDropped(ctx context.Context) error {
	e := r.engine
	defer r.request(partitionsDropped)
	if e.room.admit(forValue, 0, time.Now()) != nil {
		r.request(diskFull)
		if !e.room.spares(int(e.memTableBytes(e.room.total()))) {
			return nil
		}
	}
	if err := e.flushMemTables(ctx); err != nil {
		return cmp.Or(ctx.Err(), e.mapError("flush", err))
	}
	return nil
}

// droppedState is what the reclaimer remembers between compactions of dropped partitions.
type droppedState struct {
	task    *task.Task
	retryAt time.Time // the earliest time to retry after a failure
}

// checkDropped compacts the tables that dropped partitions share with others, if any may have been dropped since
// it last succeeded. It runs even under load, because a node is often added to free space. It finds dropped
// partitions from the SSTables' metadata, so it resumes after a restart.
func (r *reclaimer) checkDropped(ctx context.Context) {
	e := r.engine
	due := r.isPending(partitionsDropped) && !r.now().Before(r.dropped.retryAt) && e.placement.refusal() == nil
	if !due || !e.db.Metrics().Table.InitialStatsCollectionComplete {
		return
	}
	r.take(partitionsDropped)
	err := r.compactDropped(ctx)
	if err != nil {
		r.request(partitionsDropped)
	}
	if ctx.Err() != nil || errors.Is(err, errInterrupted) {
		return
	}
	r.dropped.task.Report(unexplained(err))
	if err != nil {
		r.dropped.retryAt = r.now().Add(firstReclaimRetry)
	}
}

// compactDropped compacts the range of each dropped partition, with pauses in between. It returns
// errInterrupted if it had to stop early, and otherwise the first error.
func (r *reclaimer) compactDropped(ctx context.Context) error {
	e := r.engine
	partitions, failure := r.droppedPartitions()
	for _, p := range partitions {
		if !r.hasNoEntries(p) { // The partition has received new entries.
			continue
		}
		span := partitionSpan(p)
		if size, err := e.db.EstimateDiskUsage(span.Start, span.End); err == nil && size < droppedRemainder {
			continue
		}
		began := r.now()
		failure = cmp.Or(failure, r.compactRange(ctx, span))
		rest := r.now().Sub(began)
		if !r.isIdle() {
			rest *= busyRest
		}
		if !r.pause(ctx, rest) {
			return errInterrupted
		}
	}
	return failure
}

// droppedPartitions returns the empty partitions in the tables that may have range deletions.
func (r *reclaimer) droppedPartitions() (partitions []int, err error) {
	e := r.engine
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
	return slices.DeleteFunc(slices.Compact(partitions), func(p int) bool { return !r.hasNoEntries(p) }), err
}

func (r *reclaimer) hasNoEntries(partition int) bool {
	held, _, known := r.engine.droppable(partition)
	return known && held.entries == 0
}
