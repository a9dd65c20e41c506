package pebblekv

import (
	"context"
	"io/fs"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
)

// The scrub runs soon after opening, and then every scrubPeriod. It runs sooner if
//
//  1. the last pass was incomplete,
//  2. damage was found since that pass began, because a failing disk rarely damages only one file, or
//  3. the file of a table has changed. Tables are immutable, so another program has done that.
const (
	firstScrub  = 5 * time.Second
	scrubPeriod = 8 * time.Hour
	// scrubCheck is how often the conditions above are checked.
	scrubCheck = 30 * time.Second
	// scrubRest is the least ratio of the pause after a pass to the duration of that pass.
	scrubRest = 9
)

// keepScrubbing runs passes until ctx ends. keepReverifying retries and reports the tables that a pass cannot read.
func (s *Store) keepScrubbing(ctx context.Context) {
	schedule := scrubSchedule{store: s}
	for rest := firstScrub; sleep.For(ctx, rest); {
		began := time.Now()
		if schedule.begin(ctx) {
			_ = s.scrub(ctx) // It fails only while the store is being reopened or closed.
		}
		rest = max(scrubCheck, scrubRest*time.Since(began))
	}
}

// scrubSchedule decides when a pass is due. It is not safe for concurrent use.
type scrubSchedule struct {
	store *Store
	began time.Time            // when the last pass began
	found int64                // the number of damaged files found as of the last check
	files map[string]fileState // the state of each table at the last check, by path
}

// fileState is the metadata of a file.
type fileState struct {
	size     int64
	modified int64
	mode     fs.FileMode
}

// begin reports whether a pass is due, and if so records that it begins.
func (c *scrubSchedule) begin(ctx context.Context) bool {
	finished := c.store.scrubbed.Load()
	complete := finished != nil && !finished.Before(c.began)
	found := c.store.incidents.load().Found
	suspicious := c.checkFiles(ctx) || found != c.found
	if complete && !suspicious && time.Since(c.began) < scrubPeriod {
		return false
	}
	c.began = time.Now()
	c.found = found
	return true
}

// checkFiles reports whether the file of a table is missing, or has changed since the last call. It reads no data.
func (c *scrubSchedule) checkFiles(ctx context.Context) (changed bool) {
	paths, err := c.store.tablePaths(ctx)
	if err != nil {
		return true
	}
	previous := c.files
	c.files = make(map[string]fileState, len(paths))
	differs := map[string]bool{}
	for _, path := range paths {
		info, err := c.store.cfg.fs.Stat(path)
		if err == nil {
			c.files[path] = fileState{size: info.Size(), modified: info.ModTime().UnixNano(), mode: info.Mode()}
		}
		before, known := previous[path]
		wasModified := known && before != c.files[path]
		differs[path] = err != nil || wasModified
	}
	live, err := c.store.tablePaths(ctx) // A compaction may have deleted some meanwhile.
	return err != nil || slices.ContainsFunc(live, func(path string) bool { return differs[path] })
}
