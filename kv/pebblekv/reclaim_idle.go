package pebblekv

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/base/task"
)

// How an idle store frees space:
//
//  1. A compaction pass is due when the data has shrunk by 1/garbageShare of the SSTables' size. Overwrites do
//     not count, because Pebble's own compactions keep up with them.
//  2. A pass reads each step's range to measure its garbage, and compacts it only if there is enough.
//  3. After each step it pauses for as long as the step took. It stops when the store becomes
//     busy, and resumes when the store is idle again.
//  4. The amount deleted before the store was opened is unknown, so it is estimated once by sampling; see
//     reclaim_sample.go.
//  5. A failed pass is repeated after a growing delay, or when rule 1 makes another one due.
const (
	// idleRate is the highest rate of log writes, in bytes per second, at which a store counts as idle.
	idleRate = 256 << 10
	// idleWindow is the shortest time over which that rate is measured.
	idleWindow = time.Second
	// A range is compacted if its garbage is at least 1/rangeGarbageShare of its size on disk.
	rangeGarbageShare = 16
	// The delay after a failed pass grows from firstReclaimRetry to lastReclaimRetry.
	firstReclaimRetry = time.Minute
	lastReclaimRetry  = time.Hour
)

// errInterrupted stops a pass when the store is busy, nearly full or closing.
var errInterrupted = errors.New("interrupted")

// backlog is the work that is due even if the data does not shrink any further.
type backlog int

const (
	noBacklog     backlog = iota
	sampleBacklog         // The store was opened, and its garbage has not been measured.
	passBacklog           // A pass was interrupted or has failed.
)

// passProgress is how far an unfinished pass has come.
type passProgress struct {
	next    []byte // The keys before this one are done.
	failure error  // the first error of any step
}

// idleState is what the reclaimer remembers between idle passes.
type idleState struct {
	task     *task.Task
	backlog  backlog
	progress passProgress
	failures int       // the number of consecutive failed passes
	retryAt  time.Time // the earliest time to retry a failed pass
}

// writeLoad is the latest measurement of how fast the log grows.
type writeLoad struct {
	since  time.Time
	logged uint64 // the total bytes written to the log at the time since
	idle   bool
}

// isIdle reports whether the store wrote little during the latest measurement.
func (r *reclaimer) isIdle() bool {
	now := r.now()
	elapsed := now.Sub(r.load.since)
	if elapsed >= idleWindow {
		logged := r.engine.db.Metrics().WAL.BytesIn
		idle := float64(logged-r.load.logged) <= idleRate*elapsed.Seconds()
		r.load = writeLoad{since: now, logged: logged, idle: idle}
	}
	return r.load.idle
}

// checkIdle runs a pass if one is due and the store is idle.
func (r *reclaimer) checkIdle(ctx context.Context) {
	e := r.engine
	if r.take(tablesReadable) {
		r.idle.task.Report(nil)
		r.idle.retryAt = time.Time{}
	}
	if !r.isIdle() || e.placement.refusal() != nil {
		return
	}
	before := e.tableBytes()
	if r.garbage.shrunk.Load() >= max(before/garbageShare, e.leastGarbage()) {
		r.garbage.shrunk.Store(0)
		r.idle.backlog = passBacklog
		r.idle.progress = passProgress{}
		r.idle.retryAt = time.Time{}
	} else if r.idle.backlog == noBacklog || r.now().Before(r.idle.retryAt) {
		return
	}
	err := r.pass(ctx)
	if ctx.Err() != nil || errors.Is(err, errInterrupted) {
		return
	}
	r.idle.progress = passProgress{}
	r.idle.task.Report(unexplained(err))
	if err != nil {
		backoff := sleep.Backoff{First: firstReclaimRetry, Max: lastReclaimRetry}
		delay := backoff.Delay(r.idle.failures)
		r.idle.failures++
		r.idle.retryAt = r.now().Add(delay)
		e.log.Warn("cannot reclaim disk space", "dir", e.dir, "retry_in", delay.Round(time.Second), "error", plain(err))
		return
	}
	r.idle.backlog = noBacklog
	r.idle.failures = 0
	if freed := before - e.tableBytes(); freed >= e.leastGarbage() {
		e.log.Info("reclaimed disk space", "dir", e.dir, "bytes", freed)
	}
}

// pass compacts the ranges that have enough garbage, and then trims the logs. It returns errInterrupted if it
// had to stop early, and otherwise the first error.
func (r *reclaimer) pass(ctx context.Context) error {
	plan, err := r.plan(ctx)
	if err != nil {
		return err
	}
	large := len(plan.steps) > sampleSteps || r.scanBytes() > maxUnsampled
	if r.idle.backlog == sampleBacklog && large {
		found, err := r.sample(ctx, plan)
		if err != nil || !found {
			return err
		}
	}
	r.idle.backlog = passBacklog
	for _, step := range plan.steps {
		done := bytes.Compare(step.End, r.idle.progress.next) <= 0
		if done || !plan.mayHaveGarbage(step) {
			continue
		}
		began := r.now()
		err := r.compactIfWasteful(ctx, step)
		r.idle.progress.failure = cmp.Or(r.idle.progress.failure, err)
		r.idle.progress.next = step.End
		if !r.rest(ctx, began) {
			return errInterrupted
		}
	}
	err = errors.Join(r.engine.reclaimJournal(ctx), r.trimLogs(ctx))
	return cmp.Or(r.idle.progress.failure, err)
}

// rest pauses for as long as the work since began took, and reports whether the pass may continue.
func (r *reclaimer) rest(ctx context.Context, began time.Time) bool {
	return r.pause(ctx, r.now().Sub(began)) && r.isIdle()
}

// mayHaveGarbage reports whether a table above the lowest level overlaps the range. The lowest level
// alone has only one version of each key.
func (p reclaimPlan) mayHaveGarbage(keys pebble.KeyRange) bool {
	return slices.ContainsFunc(p.upper, func(table pebble.SSTableInfo) bool {
		return bytes.Compare(table.Smallest.UserKey, keys.End) < 0 && bytes.Compare(table.Largest.UserKey, keys.Start) >= 0
	})
}

func (r *reclaimer) compactIfWasteful(ctx context.Context, keys pebble.KeyRange) error {
	wasteful, err := r.wasteful(ctx, keys)
	if err != nil || !wasteful {
		return err
	}
	return r.compactRange(ctx, keys)
}

// wasteful reports whether a range has enough garbage to be compacted. Its garbage is the records that an
// iterator reads but does not return. They count with their size before compression, because their size on
// disk is unknown and may be as large.
func (r *reclaimer) wasteful(ctx context.Context, keys pebble.KeyRange) (bool, error) {
	size, err := r.engine.db.EstimateDiskUsage(keys.Start, keys.End)
	if err != nil {
		return false, err
	}
	enough := max(1, int64(size)/rangeGarbageShare)
	hasEnough := func(m measurement) bool { return m.garbage() >= enough }
	found, err := r.measureGarbage(ctx, keys, scanCheck, hasEnough)
	return err == nil && hasEnough(found), err
}
