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

// idleReclaim frees the space of an idle engine. Only one goroutine may use it.
type idleReclaim struct {
	engine *engine
	task   *task.Task
	now    func() time.Time
	// pause waits between two steps, and reports whether the pass may continue.
	pause func(context.Context, time.Duration) bool

	load     writeLoad
	backlog  backlog
	progress passProgress
	failures int       // the number of consecutive failed passes
	retryAt  time.Time // the earliest time to retry a failed pass
}

func newIdleReclaim(e *engine, now func() time.Time) *idleReclaim {
	r := &idleReclaim{engine: e, task: task.New(e.stopping, e.log, reclaimTask), now: now, pause: e.garbage.pause}
	r.load = writeLoad{since: now(), logged: e.db.Metrics().WAL.BytesIn}
	if e.tableBytes() >= e.leastGarbage() {
		r.backlog = sampleBacklog
	}
	return r
}

// leastGarbage returns the smallest amount of garbage that is worth a pass, which is about one table.
func (e *engine) leastGarbage() int64 { return e.memTableBytes(e.room.total()) / 4 }

// pause reports whether it waited for all of d. It returns early if the disk becomes nearly full.
func (g *garbage) pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-g.urgent:
		sleep.Wake(g.urgent) // The reclaimer's loop must receive it too.
		return false
	case <-ctx.Done():
		return false
	}
}

// writeLoad is the latest measurement of how fast the log grows.
type writeLoad struct {
	since  time.Time
	logged uint64 // the total bytes written to the log at the time since
	idle   bool
}

// idle reports whether the store wrote little during the latest measurement.
func (r *idleReclaim) idle() bool {
	now := r.now()
	elapsed := now.Sub(r.load.since)
	if elapsed >= idleWindow {
		logged := r.engine.db.Metrics().WAL.BytesIn
		idle := float64(logged-r.load.logged) <= idleRate*elapsed.Seconds()
		r.load = writeLoad{since: now, logged: logged, idle: idle}
	}
	return r.load.idle
}

// check runs a pass if one is due and the store is idle.
func (r *idleReclaim) check(ctx context.Context) {
	e := r.engine
	if e.garbage.unblocked.Swap(false) {
		r.task.Report(nil)
		r.retryAt = time.Time{}
	}
	if !r.idle() || e.placement.refusal() != nil {
		return
	}
	before := e.tableBytes()
	if e.garbage.shrunk.Load() >= max(before/garbageShare, e.leastGarbage()) {
		e.garbage.shrunk.Store(0)
		r.backlog = passBacklog
		r.progress = passProgress{}
		r.retryAt = time.Time{}
	} else if r.backlog == noBacklog || r.now().Before(r.retryAt) {
		return
	}
	err := r.pass(ctx)
	if ctx.Err() != nil || errors.Is(err, errInterrupted) {
		return
	}
	r.progress = passProgress{}
	r.task.Report(unexplained(err))
	if err != nil {
		backoff := sleep.Backoff{First: firstReclaimRetry, Max: lastReclaimRetry}
		delay := backoff.Delay(r.failures)
		r.failures++
		r.retryAt = r.now().Add(delay)
		e.log.Warn("cannot reclaim disk space", "dir", e.dir, "retry_in", delay.Round(time.Second), "error", plain(err))
		return
	}
	r.backlog = noBacklog
	r.failures = 0
	if freed := before - e.tableBytes(); freed >= e.leastGarbage() {
		e.log.Info("reclaimed disk space", "dir", e.dir, "bytes", freed)
	}
}

// pass compacts the ranges that have enough garbage, and then trims the logs. It returns errInterrupted if it
// had to stop early, and otherwise the first error.
func (r *idleReclaim) pass(ctx context.Context) error {
	plan, err := r.engine.planReclaim(ctx)
	if err != nil {
		return err
	}
	large := len(plan.steps) > sampleSteps || r.engine.scanBytes() > maxUnsampled
	if r.backlog == sampleBacklog && large {
		found, err := r.sample(ctx, plan)
		if err != nil || !found {
			return err
		}
	}
	r.backlog = passBacklog
	for _, step := range plan.steps {
		done := bytes.Compare(step.End, r.progress.next) <= 0
		if done || !plan.mayHaveGarbage(step) {
			continue
		}
		began := r.now()
		err := r.engine.compactIfWasteful(ctx, step)
		r.progress.failure = cmp.Or(r.progress.failure, err)
		r.progress.next = step.End
		if !r.rest(ctx, began) {
			return errInterrupted
		}
	}
	err = errors.Join(r.engine.reclaimJournal(ctx), r.engine.trimLogs(ctx))
	return cmp.Or(r.progress.failure, err)
}

// rest pauses for as long as the work since began took, and reports whether the pass may continue.
func (r *idleReclaim) rest(ctx context.Context, began time.Time) bool {
	return r.pause(ctx, r.now().Sub(began)) && r.idle()
}

// mayHaveGarbage reports whether a table above the lowest level overlaps the range. The lowest level
// alone has only one version of each key.
func (p reclaimPlan) mayHaveGarbage(keys pebble.KeyRange) bool {
	return slices.ContainsFunc(p.upper, func(table pebble.SSTableInfo) bool {
		return bytes.Compare(table.Smallest.UserKey, keys.End) < 0 && bytes.Compare(table.Largest.UserKey, keys.Start) >= 0
	})
}

func (e *engine) compactIfWasteful(ctx context.Context, keys pebble.KeyRange) error {
	wasteful, err := e.wasteful(ctx, keys)
	if err != nil || !wasteful {
		return err
	}
	e.garbage.working.Store(true)
	defer e.garbage.working.Store(false)
	return e.db.Compact(ctx, keys.Start, keys.End, false)
}

// wasteful reports whether a range has enough garbage to be compacted. Its garbage is the records that an
// iterator reads but does not return. They count with their size before compression, because their size on
// disk is unknown and may be as large.
func (e *engine) wasteful(ctx context.Context, keys pebble.KeyRange) (bool, error) {
	size, err := e.db.EstimateDiskUsage(keys.Start, keys.End)
	if err != nil {
		return false, err
	}
	enough := max(1, int64(size)/rangeGarbageShare)
	hasEnough := func(m measurement) bool { return m.garbage() >= enough }
	found, err := e.measureGarbage(ctx, keys, scanCheck, hasEnough)
	return err == nil && hasEnough(found), err
}
