package txn

import (
	"context"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/thunderdb/thunderdb/internal/store/skew"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/txn/cache"
)

// A range is validated by a second scan, which starts once the attempt has taken effect. The keys that the attempt has
// used are validated as usual. Every other key was missing at that moment, if these rules hold:
//
//  1. The second scan finds no entry for it, or the same tombstone as the first.
//  2. No flush, and no purge of a new tombstone, can have removed its entry meanwhile.
//
// A used key that existed before the attempt must also be one of the first scan's candidates, because a run may have
// used it only afterward.

// scansAtOnce limits the concurrent scans of a batch or a background run.
const scansAtOnce = 8

// rangeCheck is the validation of the reads that share a scan.
type rangeCheck struct {
	first, second *rangeScan
	reads         []rangeRead
	// used has the keys of the range that are validated by themselves.
	used map[string]bool
	// hasChanged and err are its outcome.
	hasChanged bool
	err        error
}

// newRangeChecks returns the checks of some reads. validated has the keys that are validated by themselves, and now is the
// time of the runs.
func newRangeChecks(reads []rangeRead, validated []*cache.Key, now int64) (checks []*rangeCheck) {
	for _, read := range reads {
		at := slices.IndexFunc(checks, func(c *rangeCheck) bool { return c.first == read.scan })
		if at < 0 {
			at = len(checks)
			checks = append(checks, &rangeCheck{first: read.scan, second: read.scan.emptyCopy(), used: map[string]bool{}})
		}
		checks[at].reads = append(checks[at].reads, read)
	}
	for _, c := range checks {
		for _, k := range validated {
			if !c.contains(k.Entry.Key) {
				continue
			}
			c.used[k.Name()] = true
			if k.Entry.Live(now) && !c.first.hasCandidate(k.Entry.Key) {
				c.hasChanged = true
			}
		}
	}
	return checks
}

func (c *rangeCheck) contains(key []byte) bool {
	return slices.ContainsFunc(c.reads, func(r rangeRead) bool { return r.contains(key) })
}

// until returns the last bound of the reads.
func (c *rangeCheck) until() []byte {
	direction := c.first.direction()
	last := c.reads[0].until
	for _, read := range c.reads[1:] {
		if slices.Equal(direction.Earlier(last, read.until), last) {
			last = read.until
		}
	}
	return last
}

// runRangeChecks makes the second scans. now is the time of the runs, and tookEffect is not after the moment when they
// took effect.
func runRangeChecks(ctx context.Context, n Substrate, checks []*rangeCheck, now, tookEffect int64) {
	forEachScan(checks, func(c *rangeCheck) { c.run(ctx, n, now) })
	if n.Now()-tookEffect < skew.TombstoneStay.Milliseconds() {
		return
	}
	oldestWrite := tookEffect - skew.WriteLag.Milliseconds()
	threshold, err := n.GCThreshold(ctx)
	for _, c := range checks {
		if c.err == nil {
			c.err = err
		}
		if threshold > oldestWrite {
			c.hasChanged = true
		}
	}
}

// forEachScan calls scan for all items, for a few of them at once.
func forEachScan[T any](items []T, scan func(T)) {
	if len(items) == 1 {
		scan(items[0])
		return
	}
	var scanning errgroup.Group
	scanning.SetLimit(scansAtOnce)
	for _, item := range items {
		scanning.Go(func() error {
			scan(item)
			return nil
		})
	}
	_ = scanning.Wait() // None returns an error.
}

// run scans until it has covered the reads, or has found a change. It always makes one round, which the next attempt can use.
func (c *rangeCheck) run(ctx context.Context, n Substrate, now int64) {
	until := c.until()
	for {
		expected := c.first.entries() + minScanEntries - c.second.entries()
		want := min(max(expected, c.second.nextRound(firstScanEntries)), maxScanEntries)
		var page node.RangePage
		page, c.err = c.second.extend(ctx, n, want, until, now)
		if c.err != nil {
			return
		}
		c.hasChanged = c.hasChanged || !c.agreesWith(&page)
		if c.hasChanged || c.second.reaches(until) {
			return
		}
	}
}

// agreesWith applies the rules to one round of the second scan.
func (c *rangeCheck) agreesWith(page *node.RangePage) bool {
	if page.Flushed > c.first.flushed {
		return false
	}
	for i := range page.Entries {
		e := &page.Entries[i]
		if !c.used[string(e.Key)] && !c.first.hasTombstone(e) && c.contains(e.Key) {
			return false
		}
	}
	return true
}
