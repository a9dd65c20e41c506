package pebblekv

import (
	"cmp"
	"context"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/base/task"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/kv/pebblekv/internal/sums"
)

// Three tasks of an engine maintain the summaries:
//
//  1. The build scans the partitions that have no summary. It pauses after each step for as long as the step took.
//  2. The verification rereads all partitions in turn, to find entries that changed other than through this
//     store's writes. It is throttled like the scrub, and saves its position. Once it has reached the last
//     partition, it spreads each further pass over scrubPeriod.
//  3. The compaction keeps the journal of summary updates short; see package sums.

// firstVerification is the delay between opening and the first verification, in multiples of pace.verifyRest.
const firstVerification = 6

func (e *engine) startSummaryTasks() {
	e.background.Go(e.keepBuilding)
	e.background.Go(e.keepVerifying)
	e.background.Go(e.keepJournalShort)
}

// runUpkeep runs step now and after each signal on wake, and retries failures with backoff. It reports errors
// to t, except a full disk and damaged tables, which are reported elsewhere.
func (e *engine) runUpkeep(t *task.Task, wake <-chan struct{}, step func(context.Context) error) {
	for failures := 0; e.stopping.Err() == nil; {
		err := step(e.stopping)
		t.Report(unexplained(err))
		if err != nil {
			sleep.For(e.stopping, e.pace.retries().Delay(failures))
			failures++
			continue
		}
		failures = 0
		select {
		case <-e.stopping.Done():
		case <-wake:
		}
	}
}

// builder serializes the steps that build summaries.
type builder struct {
	turn   chan struct{} // a semaphore of size one, held during a step
	wanted chan struct{} // signaled when the summaries were discarded
}

func newBuilder() builder {
	return builder{turn: make(chan struct{}, 1), wanted: make(chan struct{}, 1)}
}

func (e *engine) keepBuilding() {
	spec := task.Spec{Name: "build of summaries", Warning: "cannot build the summaries of the store; will retry", Impact: task.Warns}
	t := task.New(e.stopping, e.log, spec)
	e.runUpkeep(t, e.builder.wanted, func(ctx context.Context) error { return e.buildAll(ctx, t) })
}

// buildAll builds all summaries that are missing. It reports an error at once, and continues with the next partition.
func (e *engine) buildAll(ctx context.Context, t *task.Task) (failed error) {
	failed = e.freeOmittedKeyIndex(ctx)
	began := time.Now()
	worked := false
	for partition := 0; partition < e.partitions && !e.sums.AllBuilt(e.partitions); partition++ {
		if e.sums.Built(partition) {
			continue
		}
		if err := cmp.Or(ctx.Err(), e.admitUpkeep()); err != nil {
			return err
		}
		worked = true
		err := resting(ctx, func() error { return e.build(ctx, partition) })
		if isDiskFull(err) {
			return cmp.Or(failed, err)
		}
		if unexplained(err) != nil {
			t.Report(err)
		}
		failed = cmp.Or(unexplained(err), failed, err)
	}
	if worked && failed == nil {
		e.log.Info("built the summaries of all partitions", "dir", e.dir, "took", time.Since(began).Round(time.Millisecond))
	}
	return failed
}

// resting calls work, and then waits for as long as that took.
func resting(ctx context.Context, work func() error) error {
	began := time.Now()
	err := work()
	sleep.For(ctx, time.Since(began))
	return err
}

// build builds a partition's summary if needed, and waits for it. If ctx is done first, the current step
// continues in the background.
func (e *engine) build(ctx context.Context, partition int) error {
	for !e.sums.Built(partition) {
		select {
		case e.builder.turn <- struct{}{}:
		case <-ctx.Done():
			return ctx.Err()
		}
		done := make(chan error, 1)
		e.background.Go(func() {
			defer func() { <-e.builder.turn }()
			done <- e.buildStep(partition)
		})
		select {
		case err := <-done:
			if err != nil {
				return err
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return e.trusted()
}

// buildStep builds the summary of partition first if it is missing, along with those of some following partitions.
func (e *engine) buildStep(first int) error {
	end := first
	for end < min(first+stepPartitions, e.partitions) && !e.sums.Built(end) {
		end++
	}
	if end == first {
		return nil
	}
	if err := e.leaveSpaceForWrites(e.stopping); err != nil {
		return err
	}
	if err := e.room.admit(forValue, minMemTable, time.Now()); err != nil { // There is no space to save the result.
		return err
	}
	_, err := e.summarize(e.stopping, first, end, nil)
	if err != nil && e.stopping.Err() != nil { // Do not report a shutdown as the caller's cancellation.
		return hiding(kv.ErrUnavailable, err)
	}
	return err
}

func (e *engine) keepVerifying() {
	ctx := e.stopping
	t := task.New(ctx, e.log, task.Spec{
		Name: "verification of summaries", Warning: "cannot verify the summaries of the store", Impact: task.Warns,
	})
	// perPartition is the minimum time per partition. It is 0 during the first pass, so that errors left by a
	// crash are corrected quickly.
	var perPartition time.Duration
	for rest := firstVerification * e.pace.verifyRest; sleep.For(ctx, rest); {
		first := e.sums.Position()
		var paused time.Duration
		err := e.verifyStep(ctx, func(bytes int64) {
			pause := time.Duration(bytes) * time.Second / scrubRate
			paused += pause
			sleep.For(ctx, pause)
		})
		t.Report(unexplained(err))
		rest = max(e.pace.verifyRest, scrubRest*paused)
		if err != nil {
			continue
		}
		end := cmp.Or(e.sums.Position(), e.partitions)
		if end == e.partitions {
			perPartition = e.pace.verifyPeriod / time.Duration(e.partitions)
		}
		rest = max(rest, time.Duration(end-first)*perPartition)
	}
}

// verifyStep verifies the summaries of the next few partitions. A partition that fails is skipped until the next pass.
func (e *engine) verifyStep(ctx context.Context, pause func(bytes int64)) error {
	first := e.sums.Position()
	next, failed := e.summarize(ctx, first, min(first+stepPartitions, e.partitions), pause)
	if err := cmp.Or(ctx.Err(), e.admitUpkeep()); err != nil {
		return err
	}
	position := max(next, first+1) % e.partitions
	if position == 0 { // The counts may have been wrong before the build, or a crash may have prevented their correction.
		failed = cmp.Or(failed, e.verifyCounts())
	}
	var record sums.Record
	record.SetPosition(position)
	return cmp.Or(failed, e.sums.Write(&record))
}

func (e *engine) keepJournalShort() {
	spec := task.Spec{Name: "compaction of summaries", Impact: task.HasOwnRule} // It fails only if the disk is full or failing.
	e.runUpkeep(task.New(e.stopping, e.log, spec), e.sums.Grown(), func(context.Context) error {
		if !e.sums.IsLong() {
			return nil
		}
		return e.compactJournal()
	})
}

// compactJournal replaces the journal of summary updates with the current summaries. It must leave half of the
// reserved disk space free for deletions.
func (e *engine) compactJournal() error {
	return e.sums.Compact(func(bytes int) error { return e.room.admit(forJoin, int64(bytes), time.Now()) })
}

// reclaimJournal frees the disk space used by obsolete records in the journal of summary updates.
func (e *engine) reclaimJournal(ctx context.Context) error {
	start := []byte{prefixSummaries}
	end := []byte{prefixSummaries + 1}
	size, err := e.db.EstimateDiskUsage(start, end)
	if err != nil || int64(size) < max(e.leastGarbage()/2, e.tableBytes()/rangeGarbageShare) {
		return err
	}
	if err := e.compactJournal(); err != nil {
		return unlessFull(err)
	}
	if err := e.flushMemTables(ctx); err != nil {
		return err
	}
	return e.db.Compact(ctx, start, end, false)
}
