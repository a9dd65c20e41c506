package e2e

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"
)

// The compat files check that what succeeds in the last release succeeds in this build, with the same result.
// Requests are the rows of a table (compat_rows_test.go), and conditions are its columns (compat_columns_test.go).
//
// A busy machine can fail any request. So a row that differs is repeated on both builds in turn, and is a regression
// if it differs every time while the release keeps its result. Wrong data after a crash is one at once.

const (
	compatAttempts = 3
	// A row is reported if it takes slowdownFactor times as long as in the release, and at least slowdownFloor.
	slowdownFactor = 3
	slowdownFloor  = 50 * time.Millisecond
)

// TestSameAsRelease is a selection from TestSameAsReleaseAtLength.
func TestSameAsRelease(t *testing.T) {
	t.Parallel()
	for _, column := range compatColumns() {
		if column.inCI == 0 {
			continue
		}
		t.Run(column.name, func(t *testing.T) {
			t.Parallel()
			rows := slices.DeleteFunc(column.rows(), func(r *compatRow) bool { return !r.is(column.inCI) })
			compareWithRelease(t, column, rows)
		})
	}
}

// compareWithRelease runs rows of a column on this build and on the last release.
func compareWithRelease(t *testing.T, column *compatColumn, rows []*compatRow) {
	c := &releaseComparison{
		t:       t,
		earlier: &compatBuild{t: t, column: column, program: lastRelease(t).program(t)},
		current: &compatBuild{t: t, column: column, program: binary},
	}
	if compared := c.run(rows); compared == 0 {
		t.Error("no row was compared")
	}
}

// rowResult is the outcome of a row on one build.
type rowResult struct {
	transcript string // It has one line for each step, without what differs between runs.
	err        error
	took       time.Duration
}

type rowResults map[*compatRow]rowResult

// releaseComparison compares this build with the last release in one column.
type releaseComparison struct {
	t                *testing.T
	earlier, current *compatBuild
	// want has the release's results, and got those of this build.
	want, got rowResults
}

// run returns how many rows it has compared.
func (c *releaseComparison) run(all []*compatRow) int {
	c.runRelease(all)
	rows := rowsWhere(all, c.worked)
	c.got = c.current.run(rows)
	for range compatAttempts - 1 {
		c.repeat(rowsWhere(rows, c.inDoubt))
	}

	rows = rowsWhere(rows, c.worked)
	regressions := rowsWhere(rows, c.differs)
	for _, r := range regressions {
		c.t.Errorf("REGRESSION: %s: %v", r.name, c.difference(r))
	}
	c.reportSlowdowns(rows)
	c.reportSkipped(all)
	c.t.Logf("%d rows compared, %d skipped, %d regressions", len(rows), len(all)-len(rows), len(regressions))
	return len(rows)
}

// runRelease fills c.want. In the baseline column every row must succeed, or it would check nothing anywhere.
func (c *releaseComparison) runRelease(rows []*compatRow) {
	c.want = c.earlier.run(rows)
	if !c.earlier.column.baseline {
		return
	}
	failed := func(r *compatRow) bool { return !c.worked(r) }
	for range compatAttempts - 1 {
		maps.Copy(c.want, c.earlier.run(rowsWhere(rows, failed)))
	}
	for _, r := range rowsWhere(rows, failed) {
		c.t.Errorf("%s does not work in the release: %v", r.name, c.want[r].err)
	}
}

// repeat runs rows again on both builds. A row is skipped if the release does not keep its result.
func (c *releaseComparison) repeat(rows []*compatRow) {
	for r, again := range c.earlier.rerun(rows) {
		c.t.Logf("repeating %s: %v", r.name, c.difference(r))
		if again.err == nil {
			again.err = firstDifference(c.want[r].transcript, again.transcript)
		}
		if again.err != nil {
			c.want[r] = rowResult{err: fmt.Errorf("not reproducible: %w", again.err)}
		}
	}
	maps.Copy(c.got, c.current.rerun(rowsWhere(rows, c.worked)))
}

func (c *releaseComparison) worked(r *compatRow) bool { return c.want[r].err == nil }

func (c *releaseComparison) differs(r *compatRow) bool { return c.difference(r) != nil }

// inDoubt reports whether a row has a difference that a busy machine could explain.
func (c *releaseComparison) inDoubt(r *compatRow) bool {
	lostData := c.current.column.only == crashRow && errors.Is(c.got[r].err, errWrongResult)
	return c.worked(r) && c.differs(r) && !lostData
}

// difference returns how this build departs from the release, or nil if it does so only as intended.
func (c *releaseComparison) difference(r *compatRow) error {
	if err := c.got[r].err; err != nil {
		return err
	}
	return firstDifference(r.intendedResult(c.want[r].transcript), c.got[r].transcript)
}

func (c *releaseComparison) reportSkipped(rows []*compatRow) {
	for _, r := range rows {
		if !c.worked(r) {
			c.t.Logf("skipped, because it fails in the release: %s: %.200v", r.name, c.want[r].err)
		}
	}
}

// reportSlowdowns times the rows that seem slower again, one at a time, and logs those that still are.
func (c *releaseComparison) reportSlowdowns(rows []*compatRow) {
	if !c.current.column.timed() {
		return
	}
	rows = rowsWhere(rows, func(r *compatRow) bool { return muchSlower(c.want[r], c.got[r]) })
	before := c.earlier.rerun(rows)
	now := c.current.rerun(rows)
	for _, r := range rows {
		if muchSlower(before[r], now[r]) {
			c.t.Logf("SLOWER: %s: %d ms, was %d ms", r.name, now[r].took.Milliseconds(), before[r].took.Milliseconds())
		}
	}
}

func muchSlower(before, now rowResult) bool {
	return before.err == nil && now.err == nil && now.took >= max(slowdownFactor*before.took, slowdownFloor)
}

func rowsWhere(rows []*compatRow, keep func(*compatRow) bool) []*compatRow {
	return slices.DeleteFunc(slices.Clone(rows), func(r *compatRow) bool { return !keep(r) })
}

// firstDifference quotes two transcripts around their first difference. It returns nil if they are equal.
func firstDifference(want, got string) error {
	if want == got {
		return nil
	}
	common := 0
	for common < min(len(want), len(got)) && want[common] == got[common] {
		common++
	}
	from := max(0, common-60)
	return fmt.Errorf("got %.200q, want %.200q", got[from:], want[from:])
}
