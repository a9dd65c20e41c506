package txn

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/txn/cache"
)

// Every other request waits while a batch scans. So a batch handles only ranges that are small, quiet and quick to scan. It
// leaves the others to background runs, which also report the errors of scans.

const (
	// A batch takes no further requests once it uses maxBatchScans.
	maxBatchScans = 32
	// maxBatchRangeConflicts is how many attempts of a batch its ranges may invalidate.
	maxBatchRangeConflicts = 3
	batchScanTimeout       = 250 * time.Millisecond
)

// extendScan implements host.
func (b *batch) extendScan(tx *Tx, s *rangeScan, needed int) error {
	if s.entries() > maxKeys || b.rangeConflicts >= maxBatchRangeConflicts {
		return errLong
	}
	s.wanted = max(s.wanted, needed)
	if !tx.patient {
		return errMissed
	}
	done, err := tx.meter.fetching()
	defer done()
	if err == nil {
		b.extendScans(tx.ctx)
	}
	return err
}

// hasEnoughRanges reports whether the attempt should take no further requests.
func (b *batch) hasEnoughRanges() bool {
	scans := 0
	for _, s := range b.scans {
		if s.attempt == b.cache.Attempt {
			scans++
		}
	}
	return scans >= maxBatchScans
}

// extendScans makes one more round of each scan that a run is waiting for.
func (b *batch) extendScans(ctx context.Context) {
	awaited := slices.DeleteFunc(slices.Clone(b.scans), func(s *rangeScan) bool { return s.wanted == 0 })
	if len(awaited) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, timelimit.Of(batchScanTimeout))
	defer cancel()
	var hasFailed atomic.Bool
	forEachScan(awaited, func(s *rangeScan) {
		want := s.nextRound(s.wanted)
		s.wanted = 0
		if _, err := s.extend(ctx, &b.l.node, want, nil, b.now); err != nil {
			hasFailed.Store(true)
		}
	})
	if hasFailed.Load() {
		b.giveUpRanges()
	}
}

// giveUpRanges makes the further runs that use a range start again in the background.
func (b *batch) giveUpRanges() {
	b.rangeConflicts = maxBatchRangeConflicts
	b.scans = nil
}

// startRangeChecks starts to validate the attempt's ranges. validated has the keys that are validated by themselves. The
// returned function waits for the outcome.
func (b *batch) startRangeChecks(ctx context.Context, validated []*cache.Key) (wait func() (valid bool)) {
	if len(b.ranges) == 0 {
		return func() bool { return true }
	}
	checks := newRangeChecks(b.ranges, validated, b.now)
	tookEffect := b.l.node.Now()
	done := make(chan struct{})
	go func() {
		defer close(done)
		ctx, cancel := context.WithTimeout(ctx, timelimit.Of(batchScanTimeout))
		defer cancel()
		runRangeChecks(ctx, &b.l.node, checks, b.now, tookEffect)
	}()
	return func() bool {
		<-done
		return b.finishRangeChecks(checks)
	}
}

// finishRangeChecks reports whether all checks have passed. The next attempt starts from their scans.
func (b *batch) finishRangeChecks(checks []*rangeCheck) (valid bool) {
	hasChanged := false
	for _, c := range checks {
		if c.err != nil {
			b.giveUpRanges()
			return false
		}
		hasChanged = hasChanged || c.hasChanged
		*c.first = *c.second
	}
	if hasChanged {
		b.rangeConflicts++
	}
	if b.rangeConflicts >= maxBatchRangeConflicts {
		b.giveUpRanges()
	}
	return !hasChanged
}
