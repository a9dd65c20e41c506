package pebblekv

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/kv/pebblekv/internal/table"
)

// The scrub verifies the checksums of all tables, so that damage is repaired before another replica fails. It reads
// past the block cache and the page cache, and decompresses no data.
const (
	// scrubRate is the bytes per second that a pass reads.
	scrubRate = 8 << 20
	// scrubRest is how many times as long the scrub rests as a pass has taken, but at least minScrubRest.
	scrubRest    = 9
	minScrubRest = 30 * time.Second
	// firstScrub is how long after opening the first pass begins.
	firstScrub = 5 * time.Second
)

// keepScrubbing runs passes until ctx ends.
func (s *Store) keepScrubbing(ctx context.Context) {
	for rest := firstScrub; sleep.For(ctx, rest); {
		began := time.Now()
		if err := s.scrub(ctx); err != nil && ctx.Err() == nil && s.said.Allow("scrub") {
			s.cfg.log.Warn("cannot verify the files of the store; will retry", "dir", s.cfg.dir, "error", err)
		}
		rest = max(minScrubRest, scrubRest*time.Since(began))
	}
}

// scrub verifies the tables that exist when it begins. It takes them in random order, so that a node that restarts
// often does not verify the same ones each time.
func (s *Store) scrub(ctx context.Context) error {
	paths, err := s.tablePaths(ctx)
	if err != nil {
		return err
	}
	rand.Shuffle(len(paths), func(i, j int) { paths[i], paths[j] = paths[j], paths[i] })
	inspector := s.cfg.inspector(true)
	inspector.Limit = table.NewLimit(scrubRate)
	for _, path := range paths {
		findings, err := inspector.Inspect(ctx, path)
		if err != nil {
			return err
		}
		if findings.Cause != nil { // It may also have been compacted meanwhile, which the inspection finds out.
			s.cfg.suspects.add(path, true)
		}
	}
	s.scrubbed.Store(new(time.Now()))
	return nil
}

// tablePaths returns the files of all tables.
func (s *Store) tablePaths(ctx context.Context) (paths []string, err error) {
	err = s.readOnce(ctx, func(e *engine) error {
		tables, err := e.tables()
		for i := range tables {
			paths = append(paths, e.tablePath(&tables[i]))
		}
		return err
	})
	slices.Sort(paths)
	return slices.Compact(paths), err
}
