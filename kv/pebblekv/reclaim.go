package pebblekv

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/base/task"
	"github.com/thunderdb/thunderdb/kv"
)

// Deletes free space only when the SSTables with the old values are compacted, which Pebble does only
// under a write load. So one goroutine of each engine, the reclaimer, compacts them:
//
//  1. Once writes reach the reserve and there is enough garbage, it compacts all keys without a pause.
//  2. Once the data has shrunk and the store is idle, it compacts the ranges that have enough
//     garbage, with pauses; see reclaim_idle.go. Rule 1 interrupts that.
//  3. A compaction writes its output before it frees its input, so both work in steps that fit the reserve.
//  4. A failed step does not stop the later ones.
const (
	// Compaction is worthwhile once 1/garbageShare of the store is garbage. On a full disk, garbage amounting
	// to half of the reserve is also enough.
	garbageShare = 32
	// reclaimParts is the number of key ranges at whose boundaries SSTables are split. Otherwise overlapping
	// tables could chain into one compaction that is too large for a small disk.
	reclaimParts = 16
	// One compaction step selects tables with a total size of 1/stepShare of the reserve. Pebble adds the
	// tables that overlap the edges of that range.
	stepShare = 32
	// maxReclaimWait is the longest that a batch of purges waits for space.
	maxReclaimWait = time.Second
)

// garbage estimates how much space a compaction would free. Its sizes are before compression. It is safe
// for concurrent use.
type garbage struct {
	// bytes is the size of all replaced entries, including those that Pebble has since compacted.
	bytes atomic.Int64
	// shrunk is how far the data is below its peak size since the last idle pass. Overwrites with
	// values of the same size do not change it.
	shrunk atomic.Int64

	working   atomic.Bool   // The reclaimer is compacting.
	trimming  atomic.Bool   // The reclaimer is replacing the logs.
	unblocked atomic.Bool   // Tables that could not be read are readable again.
	dropped   atomic.Bool   // Dropped partitions may still take space.
	urgent    chan struct{} // signaled when the disk is nearly full and there is enough garbage
}

// replace records that one entry takes the place of another. Either may be nil, but not both.
func (g *garbage) replace(old *head, now *kv.Entry) {
	var freed int64
	if old != nil {
		g.bytes.Add(int64(old.size + overhead))
		freed = int64(overhead + len(old.Key) + old.size)
	}
	if now == nil {
		g.bytes.Add(int64(len(old.Key)) + keyRecordBytes(old.Key))
		freed += keyRecordBytes(old.Key)
	} else {
		freed -= sizeOf(now)
	}
	if old == nil {
		freed -= keyRecordBytes(now.Key)
	}
	g.shrink(freed)
}

// shrink adds to shrunk, which does not fall below zero.
func (g *garbage) shrink(bytes int64) {
	for {
		before := g.shrunk.Load()
		after := max(0, before+bytes)
		if after == before || g.shrunk.CompareAndSwap(before, after) {
			return
		}
	}
}

// guessGarbage estimates the garbage of a database that was just opened. Compression can hide it.
func (e *engine) guessGarbage() {
	stored := e.ledger.load()
	excess := e.tableBytes() - stored.bytes - min(e.keyIndexBytes(), stored.size())
	e.garbage.bytes.Store(max(0, excess))
	// A smaller excess may just be the indexes, which must not trigger compaction after every restart. In that
	// case, sampling decides; see reclaim_sample.go.
	if shrunk := excess - stored.entries*overhead; shrunk >= e.tableBytes()/4 {
		e.garbage.shrink(shrunk)
	}
}

// tableBytes returns the size of the tables that are in use.
func (e *engine) tableBytes() int64 { return int64(e.db.Metrics().Table.Local.LiveSize) }

// reclaim tells the engine's reclaimer that writes have reached the reserve. It does not wait.
func (*Store) reclaim(e *engine) {
	if e.worthCompactingAll() {
		sleep.Wake(e.garbage.urgent)
	}
}

// worthCompactingAll reports whether there is enough garbage to compact all keys on a full disk.
func (e *engine) worthCompactingAll() bool {
	enough := min(e.ledger.load().bytes/garbageShare, e.room.reserved()/2)
	return e.garbage.bytes.Load() >= max(enough, minMemTable)
}

var reclaimTask = task.Spec{Name: "disk space reclamation"}

// startReclaimer starts the goroutines that free disk space and merge tables until close.
func (e *engine) startReclaimer() {
	if e.readOnly {
		return
	}
	e.garbage.urgent = make(chan struct{}, 1)
	e.background.Go(func() { e.keepMergingTables(e.pace.reclaimCheck) })
	e.background.Go(e.keepPruningKeyIndex)
	idle := newIdleReclaim(e, time.Now)
	dropped := newDroppedReclaim(idle)
	urgent := recurring{task: task.New(e.stopping, e.log, reclaimTask)}
	e.background.Go(func() {
		ticker := time.NewTicker(e.pace.reclaimCheck)
		defer ticker.Stop()
		for {
			select {
			case <-e.stopping.Done():
				return
			case <-e.garbage.urgent:
				e.reclaimAll(e.stopping, &urgent)
			case <-ticker.C:
				dropped.compactIfDue(e.stopping)
				idle.check(e.stopping)
			}
		}
	})
}

// reclaimAll compacts all keys if there is enough garbage. Every refused write asks for this again, so it
// pauses after any failure other than a lack of space.
func (e *engine) reclaimAll(ctx context.Context, failures *recurring) {
	if !e.worthCompactingAll() {
		return
	}
	had := e.garbage.bytes.Load()
	err := e.compact(ctx)
	if ctx.Err() != nil {
		return
	}
	if err != nil {
		e.log.Warn("cannot reclaim disk space", "dir", e.dir, "error", plain(err))
		failures.note(unexplained(err))
		if !isDiskFull(err) {
			sleep.For(ctx, e.pace.reclaimCheck)
		}
		return
	}
	failures.clear()
	e.garbage.bytes.Add(-had)
	e.log.Info("reclaimed disk space", "dir", e.dir, "bytes", had)
}

// partStart returns the lower bound of one of the reclaimParts key ranges.
func (c *config) partStart(part int) []byte {
	return appendEntryKey(nil, c.partitions*part/reclaimParts, nil)
}

// endOfPart is a [pebble.SpanPolicyFunc] that splits SSTables at the boundaries of the reclaimParts key ranges,
// and before the derived records.
func (c *config) endOfPart(first []byte) (_ pebble.SpanPolicy, end []byte, _ error) {
	for part := 1; part < reclaimParts; part++ {
		end = c.partStart(part)
		if bytes.Compare(first, end) < 0 {
			return pebble.SpanPolicy{}, end, nil
		}
	}
	if bytes.Compare(first, derivedKeys.Start) < 0 {
		return pebble.SpanPolicy{}, derivedKeys.Start, nil
	}
	return pebble.SpanPolicy{}, nil, nil
}

// compact removes the garbage from all tables. It continues after a failed step, because later
// steps may free the space that it needed, and returns the first error.
func (e *engine) compact(ctx context.Context) error {
	e.garbage.working.Store(true)
	defer e.garbage.working.Store(false)
	plan, err := e.planReclaim(ctx)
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

// reclaimPlan divides the database's current SSTables into key ranges that are compacted one at a time.
type reclaimPlan struct {
	steps  []pebble.KeyRange
	probes []pebble.KeyRange    // the ranges whose first entries are read to estimate garbage
	upper  []pebble.SSTableInfo // the tables above the lowest level
}

// planReclaim flushes the memtables, which may hold the deletions, and divides all tables into steps.
func (e *engine) planReclaim(ctx context.Context) (reclaimPlan, error) {
	if err := e.flushMemTables(ctx); err != nil {
		return reclaimPlan{}, err
	}
	levels, err := e.db.SSTables()
	if err != nil {
		return reclaimPlan{}, err
	}
	tables := slices.Concat(levels...)
	return reclaimPlan{
		probes: probesOf(withoutDerived(tables)),
		steps:  e.reclaimSteps(tables, uint64(e.room.reserved()/stepShare)),
		upper:  slices.Concat(levels[:len(levels)-1]...),
	}, nil
}

// flushMemTables writes the memtables into tables and starts a new log.
func (e *engine) flushMemTables(ctx context.Context) error {
	if err := e.placement.present(); err != nil {
		return err
	}
	flushed, err := e.db.AsyncFlush()
	if err != nil {
		return err
	}
	select {
	case <-flushed:
	case <-e.disk.ended:
	case <-ctx.Done():
		return ctx.Err()
	}
	return e.trusted()
}

// reclaimSteps divides the key space into ranges to compact one at a time. The tables that end in one range
// total about limit bytes, and all belong to the same one of the reclaimParts key ranges.
func (c *config) reclaimSteps(tables []pebble.SSTableInfo, limit uint64) (steps []pebble.KeyRange) {
	slices.SortFunc(tables, func(a, b pebble.SSTableInfo) int { return bytes.Compare(a.Largest.UserKey, b.Largest.UserKey) })
	start := []byte{0}
	size := uint64(0)
	for i := range tables {
		size += tables[i].Size
		last := tables[i].Largest.UserKey
		if i+1 < len(tables) {
			next := &tables[i+1]
			_, partEnd, _ := c.endOfPart(last)
			samePart := partEnd == nil || bytes.Compare(next.Largest.UserKey, partEnd) < 0
			if samePart && size+next.Size <= limit || bytes.Equal(next.Largest.UserKey, last) {
				continue
			}
		}
		end := append(bytes.Clone(last), 0)
		steps = append(steps, pebble.KeyRange{Start: start, End: end})
		start = end
		size = 0
	}
	return steps
}

// awaitReclaim slows purges down while half of the reserve is used. Purging whole partitions
// could otherwise take the space that the compaction of their tables needs.
func (e *engine) awaitReclaim(ctx context.Context) {
	for waited := time.Duration(0); waited < maxReclaimWait && e.garbage.working.Load(); waited += e.pace.roomCheck {
		if usage, known := e.room.measure(); !known || int64(usage.AvailBytes) >= reserve(usage)/2 {
			return
		}
		if !sleep.For(ctx, e.pace.roomCheck) {
			return
		}
	}
}
