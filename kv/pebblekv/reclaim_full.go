package pebblekv

import (
	"cmp"
	"context"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
)

// maxReclaimWait is the longest that a batch of purges waits for space.
const maxReclaimWait = time.Second

// noteReserveReached tells the reclaimer that writes have reached the reserve. It does not wait.
func (r *reclaimer) noteReserveReached() {
	if r.worthCompactingAll() {
		r.request(diskFull)
	}
}

// worthCompactingAll reports whether there is enough garbage to compact all keys on a full disk.
func (r *reclaimer) worthCompactingAll() bool {
	e := r.engine
	enough := min(e.ledger.load().bytes/garbageShare, e.room.reserved()/2)
	return r.garbage.bytes.Load() >= max(enough, minMemTable)
}

// reclaimAll compacts all keys if there is enough garbage. Every refused write asks for this again, so it
// pauses after any failure other than a lack of space.
func (r *reclaimer) reclaimAll(ctx context.Context) {
	e := r.engine
	if !r.worthCompactingAll() {
		return
	}
	had := r.garbage.bytes.Load()
	err := r.compactAll(ctx)
	if ctx.Err() != nil {
		return
	}
	if err != nil {
		e.log.Warn("cannot reclaim disk space", "dir", e.dir, "error", plain(err))
		r.full.note(unexplained(err))
		if !isDiskFull(err) {
			sleep.For(ctx, e.pace.reclaimCheck)
		}
		return
	}
	r.full.clear()
	r.garbage.bytes.Add(-had)
	e.log.Info("reclaimed disk space", "dir", e.dir, "bytes", had)
}

// compactAll removes the garbage from all tables. It continues after a failed step, because later
// steps may free the space that it needed, and returns the first error.
func (r *reclaimer) compactAll(ctx context.Context) error {
	e := r.engine
	r.setActivity(compacting)
	defer r.setActivity(inactive)
	plan, err := r.plan(ctx)
	if err != nil {
		return err
	}
	for _, step := range plan.steps {
		err = cmp.Or(err, e.db.Compact(ctx, step.Start, step.End, false))
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}
	return err
}

// awaitSpace slows purges down while half of the reserve is used. Purging whole partitions
// could otherwise take the space that the compaction of their tables needs.
func (r *reclaimer) awaitSpace(ctx context.Context) {
	e := r.engine
	for waited := time.Duration(0); waited < maxReclaimWait && r.is(compacting); waited += e.pace.roomCheck {
		if usage, known := e.room.measure(); !known || int64(usage.AvailBytes) >= reserve(usage)/2 {
			return
		}
		if !sleep.For(ctx, e.pace.roomCheck) {
			return
		}
	}
}
