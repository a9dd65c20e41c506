package pebblekv

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/base/task"
)

// Deletes free space only when the SSTables with the old values are compacted, which Pebble does only
// under a write load. So one goroutine of each engine, the reclaimer, compacts them:
//
//  1. Once writes reach the reserve and there is enough garbage, it compacts all keys without a pause; see
//     reclaim_full.go.
//  2. At each periodic check, it first compacts the ranges of dropped partitions; see reclaim_dropped.go.
//  3. Then, if the data has shrunk and the store is idle, it compacts the ranges that have enough garbage; see
//     reclaim_idle.go.
//  4. Rules 2 and 3 pause between their steps. Rule 1 interrupts them there.
//  5. A compaction writes its output before it frees its input, so rules 1 and 3 work in steps that fit the
//     reserve; see reclaim_plan.go.
//  6. A failed step does not stop the later ones.

// Compaction is worthwhile once 1/garbageShare of the store is garbage. On a full disk, garbage amounting
// to half of the reserve is also enough.
const garbageShare = 32

var reclaimTask = task.Spec{Name: "disk space reclamation"}

// reclaimReason is why the reclaimer is asked to work. Only diskFull wakes it. The others wait for its next check.
type reclaimReason int

const (
	diskFull          reclaimReason = iota // The disk is nearly full.
	partitionsDropped                      // Dropped partitions may still take space.
	tablesReadable                         // Tables that could not be read are readable again.
	reclaimReasons                         // the number of reasons
)

// reclaimActivity is what the reclaimer is doing, as far as that concerns others.
type reclaimActivity int32

const (
	inactive     reclaimActivity = iota
	compacting                   // Purges leave space for the output; see awaitSpace.
	trimmingLogs                 // Logs are replaced instead of reused; see trimmingFS.
)

// reclaimer frees the disk space of an engine. Any goroutine may update its garbage, make requests and read its
// activity.
type reclaimer struct {
	engine   *engine
	garbage  garbage
	pending  [reclaimReasons]chan struct{} // Each holds at most one request.
	activity atomic.Int32                  // a reclaimActivity

	// Only the goroutine of run uses what follows.
	now func() time.Time
	// pause waits between two steps, and reports whether the work may continue.
	pause   func(context.Context, time.Duration) bool
	load    writeLoad
	full    recurring // the failures of reclaimAll
	dropped droppedState
	idle    idleState
}

// newReclaimer returns the reclaimer of an engine whose database need not be open yet.
func newReclaimer(e *engine) *reclaimer {
	r := &reclaimer{engine: e, now: time.Now}
	r.pause = r.pauseUnlessFull
	for why := range r.pending {
		r.pending[why] = make(chan struct{}, 1)
	}
	r.full.task = task.New(e.stopping, e.log, reclaimTask)
	r.dropped.task = task.New(e.stopping, e.log, reclaimTask)
	r.idle.task = task.New(e.stopping, e.log, reclaimTask)
	return r
}

// prepare starts to measure the write load, and schedules the work that may be left from before the database
// was opened. It must precede run.
func (r *reclaimer) prepare() {
	e := r.engine
	r.load = writeLoad{since: r.now(), logged: e.db.Metrics().WAL.BytesIn}
	if e.tableBytes() >= e.leastGarbage() {
		r.idle.backlog = sampleBacklog
	}
	r.request(partitionsDropped)
}

// run frees space until ctx is done.
func (r *reclaimer) run(ctx context.Context) {
	ticker := time.NewTicker(r.engine.pace.reclaimCheck)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-r.pending[diskFull]:
			r.reclaimAll(ctx)
		case <-ticker.C:
			r.checkDropped(ctx)
			r.checkIdle(ctx)
		}
	}
}

// request asks for work, and does not wait. The request stays pending until the reclaimer takes it.
func (r *reclaimer) request(why reclaimReason) { sleep.Wake(r.pending[why]) }

func (r *reclaimer) isPending(why reclaimReason) bool { return len(r.pending[why]) > 0 }

// take removes a pending request, and reports whether there was one. It must precede the work, so that a request
// that is made during the work is not lost.
func (r *reclaimer) take(why reclaimReason) bool {
	select {
	case <-r.pending[why]:
		return true
	default:
		return false
	}
}

func (r *reclaimer) setActivity(a reclaimActivity) { r.activity.Store(int32(a)) }

func (r *reclaimer) is(a reclaimActivity) bool { return r.activity.Load() == int32(a) }

// pauseUnlessFull reports whether it waited for all of d. It returns early if the disk becomes nearly full.
func (r *reclaimer) pauseUnlessFull(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-r.pending[diskFull]:
		r.request(diskFull) // The loop in run must receive it too.
		return false
	case <-ctx.Done():
		return false
	}
}

// compactRange compacts one range of keys.
func (r *reclaimer) compactRange(ctx context.Context, keys pebble.KeyRange) error {
	r.setActivity(compacting)
	defer r.setActivity(inactive)
	return r.engine.db.Compact(ctx, keys.Start, keys.End, false)
}
