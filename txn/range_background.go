package txn

import (
	"context"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn/format"
)

// A background run with a range is always validated beside the batches. Nothing keeps plain writes from adding keys to the
// range, so the run gives up well before its deadline: its retries hold up the writers of the keys that it has found.

const (
	// A run fails after maxRangeConflicts. After minRangeConflicts, it also fails once it has run for rangePatience.
	minRangeConflicts = 3
	maxRangeConflicts = 6
	rangePatience     = time.Second
)

// errRangeConflict is final, unlike errConflict.
var errRangeConflict = format.Classify("other clients kept adding or deleting keys in the transaction's range; nothing was changed", kv.ErrConflict)

// extendScan implements host.
func (g *background) extendScan(tx *Tx, s *rangeScan, needed int) error {
	g.scannedLate = true
	return tx.Wait(func(ctx context.Context) error {
		_, err := s.extend(ctx, &g.e.l.node, s.nextRound(needed), nil, g.w.now)
		return err
	})
}

// scanAgain repeats the scans of the previous attempt, so that the run can take effect before its program runs.
func (g *background) scanAgain() error {
	ctx, cancel := g.untilDeadline()
	defer cancel()
	for _, previous := range g.scanned {
		s := g.w.scans.of(previous.keys, previous.order)
		for !s.complete && s.entries() <= previous.entries() {
			want := min(previous.entries()+minScanEntries, maxScanEntries)
			if _, err := s.extend(ctx, &g.e.l.node, want, nil, g.e.l.node.Now()); err != nil {
				return format.NotApplied(err)
			}
		}
	}
	return nil
}

// untilDeadline returns a context that ends while there is still time to tell the run's origin that nothing was changed.
func (g *background) untilDeadline() (context.Context, context.CancelFunc) {
	r := &g.template
	return context.WithDeadline(g.ctx, r.Deadline.Add(-deadlineMargin(r.Left)))
}

// validateRanges validates the ranges of a run that has taken effect, no earlier than at a time.
func (g *background) validateRanges(run *Tx, tookEffect int64) error {
	if len(run.ranges) == 0 {
		return nil
	}
	ctx, cancel := g.untilDeadline()
	defer cancel()
	checks := newRangeChecks(run.ranges, g.w.keys, g.w.now)
	if err := g.task.Idle(func() { runRangeChecks(ctx, &g.e.l.node, checks, g.w.now, tookEffect) }); err != nil {
		return err
	}
	for _, c := range checks {
		if c.err != nil {
			return format.NotApplied(c.err)
		}
		if c.hasChanged {
			return g.rangeConflict()
		}
	}
	return nil
}

// rangeConflict counts a changed range, and returns the error that makes the run start again or fail.
func (g *background) rangeConflict() error {
	g.rangeConflicts++
	hasLostPatience := g.rangeConflicts >= minRangeConflicts && time.Since(g.started) > rangePatience
	if hasLostPatience || g.rangeConflicts >= maxRangeConflicts {
		return errRangeConflict
	}
	return errConflict
}
