package top

import (
	"fmt"
	"testing"
	"time"
)

func TestScanIsPacedAndRunsOnlyOnDemand(t *testing.T) {
	t.Parallel()
	withScan(t, func(t *testing.T, f *fixture) {
		const each = 40 * time.Millisecond
		f.scanTime.Store(int64(each))
		f.preload(text("old", 5000))
		wantScans := func(after time.Duration, want int64, state string) {
			t.Helper()
			<-time.After(after)
			if got := f.scans.Swap(0); got != want {
				t.Errorf("%s: %d partitions were read, want %d", state, got, want)
			}
		}
		wantScans(time.Hour, 0, "before any request")

		f.scanTime.Store(int64(2 * each))
		if _, scanned := f.tracker.Largest(t.Context(), nil, 1); scanned != 0 {
			t.Errorf("scanned %v at once", scanned)
		}
		wantScans(8*time.Second, 12, "a tenth of 8.1 s and the burst")
		wantScans(time.Hour, stepPartitions-12, "requests have stopped")

		f.scanTime.Store(int64(each))
		if _, scanned := f.tracker.Largest(t.Context(), nil, 1); scanned != 0.5 {
			t.Errorf("scanned %v, want 0.5", scanned)
		}
		wantScans(time.Minute, stepPartitions, "the pass has resumed")
		f.preload(text("unnoticed", 6000))
		if scanned := f.want("", 10, "old=5000"); scanned != 1 {
			t.Errorf("scanned %v after a pass", scanned)
		}
		wantScans(time.Hour, 0, "the next pass was not due")

		f.scanTime.Store(0)
		f.want("", 10, "unnoticed=6000", "old=5000")
	})
}

func TestScanKeepsBoundedResults(t *testing.T) {
	t.Parallel()
	withScan(t, func(t *testing.T, f *fixture) {
		for i := range 3 * rankedKeys {
			f.preload(text(fmt.Sprint("key", i), 5000+i))
		}
		for i := range 2 * maxSearches {
			f.want(fmt.Sprint("none", i), 1)
		}
		if scanned := f.want("key", 2, "key599=5599", "key598=5598"); scanned != 1 {
			t.Errorf("scanned %v of a small store", scanned)
		}
		searches := f.tracker.scan.searches
		if n, keys := len(searches), len(searches[len(searches)-1].ranking.all()); n != maxSearches || keys != rankedKeys {
			t.Errorf("%d searches, the last with %d keys", n, keys)
		}
	})
}
