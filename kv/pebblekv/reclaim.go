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
)

// Deletes free space only when the SSTables with the old values are compacted. Once writes reach
// the reserve and there is enough garbage, the store compacts all keys itself. A compaction
// writes its output before it frees its input, so this is done in steps that fit the reserve.
const (
	// garbageShare is the fraction of the store that must be garbage, up to half of the reserve.
	garbageShare = 32
	// reclaimParts is the number of key ranges that no SSTable crosses. On a small disk,
	// overlapping tables would otherwise pull each other into one compaction.
	reclaimParts = 16
	// stepShare is the fraction of the reserve that a step selects. Pebble adds the tables that
	// overlap its edges.
	stepShare = 32
	// maxReclaimWait is the longest that a batch of purges waits for space.
	maxReclaimWait = time.Second
)

// garbage is how many bytes on the disk are old values.
type garbage struct {
	bytes   atomic.Int64
	working atomic.Bool // while a goroutine reclaims it
}

// guessGarbage estimates the garbage of a database that was just opened.
func (e *engine) guessGarbage() {
	e.garbage.bytes.Store(max(0, int64(e.db.Metrics().Table.Local.LiveSize)-e.ledger.load().bytes))
}

// reclaim has the garbage of the store's engine removed, if that is worth it
// and nobody does.
func (s *Store) reclaim(e *engine) {
	enough := min(e.ledger.load().bytes/garbageShare, s.room.reserved()/2)
	if e.garbage.bytes.Load() < max(enough, minMemTable) || e.readOnly || !e.users.enter() {
		return
	}
	if !e.garbage.working.CompareAndSwap(false, true) {
		e.users.leave()
		return
	}
	s.work.Go(func() {
		defer e.users.leave()
		defer e.garbage.working.Store(false)
		ctx, cancel := context.WithCancel(context.Background())
		defer cancel()
		s.work.Go(func() {
			select {
			case <-s.stop:
			case <-e.disk.ended:
			case <-ctx.Done():
			}
			cancel()
		})
		had := e.garbage.bytes.Load()
		if err := e.compact(ctx); err != nil {
			s.cfg.log.Warn("cannot reclaim disk space", "dir", s.cfg.dir, "error", err)
			return
		}
		e.garbage.bytes.Add(-had)
		s.cfg.log.Info("reclaimed disk space", "dir", s.cfg.dir, "bytes", had)
	})
}

// partStart returns the bound before all entries of a part.
func (c *config) partStart(part int) []byte {
	return appendEntryKey(nil, c.partitions*part/reclaimParts, nil)
}

// endOfPart is the [pebble.SpanPolicyFunc] by which a table ends where its part does.
func (c *config) endOfPart(first []byte) (_ pebble.SpanPolicy, end []byte, _ error) {
	for part := 1; part < reclaimParts; part++ {
		if end = c.partStart(part); bytes.Compare(first, end) < 0 {
			return pebble.SpanPolicy{}, end, nil
		}
	}
	return pebble.SpanPolicy{}, nil, nil
}

// compact removes the garbage from all tables. It continues after a failed step, because later
// steps may free the space that it needed, and returns the first error.
func (e *engine) compact(ctx context.Context) error {
	if err := e.db.Flush(); err != nil {
		return err
	}
	levels, err := e.db.SSTables()
	if err != nil {
		return err
	}
	for _, step := range e.reclaimSteps(slices.Concat(levels...), uint64(e.room.reserved()/stepShare)) {
		err = cmp.Or(err, e.db.Compact(ctx, step.Start, step.End, false))
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}
	return err
}

// reclaimSteps divides the tables' keys into ranges that each lie in one part, and in which
// tables of about limit bytes end.
func (c *config) reclaimSteps(tables []pebble.SSTableInfo, limit uint64) (steps []pebble.KeyRange) {
	slices.SortFunc(tables, func(a, b pebble.SSTableInfo) int { return bytes.Compare(a.Largest.UserKey, b.Largest.UserKey) })
	start, size := []byte{0}, uint64(0)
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
		start, size = end, 0
	}
	return steps
}

// awaitReclaim slows purges down while half of the reserve is used. Purging whole partitions
// could otherwise take the space that the compaction of their tables needs.
func (e *engine) awaitReclaim(ctx context.Context) {
	for waited := time.Duration(0); waited < maxReclaimWait && e.garbage.working.Load(); waited += e.pace.roomCheck {
		if usage, known := e.room.ask(); !known || int64(usage.AvailBytes) >= reserve(usage)/2 {
			return
		}
		if !sleep.For(ctx, e.pace.roomCheck) {
			return
		}
	}
}
