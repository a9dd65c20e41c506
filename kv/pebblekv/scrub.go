package pebblekv

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/base/task"
	"github.com/thunderdb/thunderdb/kv/pebblekv/internal/integrity"
)

// The scrub verifies the checksums of all tables, so that damage is repaired before another replica fails. It
// bypasses the block cache and the page cache, and decompresses no data.

// scrubRate is the scrub's read rate in bytes per second.
const scrubRate = 8 << 20

// scrub verifies the tables that exist when it begins. It takes them in random order, so that a node that restarts
// often does not verify the same ones each time.
func (s *Store) scrub(ctx context.Context) error {
	paths, err := s.tablePaths(ctx)
	if err != nil {
		return err
	}
	rand.Shuffle(len(paths), func(i, j int) { paths[i], paths[j] = paths[j], paths[i] })
	if s.verifyTables(ctx, paths) != nil {
		return ctx.Err()
	}
	if s.awaitInspections(ctx) {
		s.scrubbed.Store(new(time.Now()))
	}
	return ctx.Err()
}

// awaitInspections waits until the tables that the scrub suspects have been inspected. Otherwise status could show a
// finished pass without the damage that it has found. It returns false if the inspections fail, or ctx is done.
func (s *Store) awaitInspections(ctx context.Context) bool {
	for s.cfg.suspects.hasUncached() {
		if s.cfg.suspects.hindrance.Load() != nil || !sleep.For(ctx, s.cfg.pace.roomCheck) {
			return false
		}
	}
	return true
}

// verifyTables verifies the checksums of the given tables, and queues the damaged ones for inspection. Tables
// that it cannot read are added to config.unverified for a retry. It returns the first error.
func (s *Store) verifyTables(ctx context.Context, paths []string) (failed error) {
	inspector := s.cfg.inspector(true)
	inspector.Read = &s.cfg.meter.paced.Int64
	inspector.Limit = integrity.NewLimit(scrubRate)
	// live lists the tables still in use. It is refreshed whenever a table seems damaged, because compactions
	// delete many tables during a long pass.
	var live []string
	for _, path := range paths {
		if _, used := slices.BinarySearch(live, path); live != nil && !used {
			s.cfg.unverified.remove(path)
			continue
		}
		if err := cmp.Or(ctx.Err(), s.cfg.dirs.check()); err != nil {
			return err
		}
		findings, err := inspector.Inspect(ctx, path)
		if err != nil {
			s.cfg.unverified.add(path)
			failed = cmp.Or(failed, err)
			continue
		}
		s.cfg.unverified.remove(path)
		if findings.Cause != nil { // The inspection checks whether a compaction has just deleted the table.
			s.cfg.suspects.add(path, true)
			if current, err := s.tablePaths(ctx); err == nil {
				live = current
			}
		}
	}
	return failed
}

// keepReverifying retries the verification of tables that could not be read, until ctx is done.
func (s *Store) keepReverifying(ctx context.Context) {
	spec := task.Spec{Name: "scrub", Warning: "cannot verify the files of the store; will retry"}
	schedule := task.Schedule{Wake: s.cfg.unverified.added, Retry: s.cfg.pace.retries()}
	failing := false
	task.New(ctx, s.cfg.log, spec).Run(schedule, func(ctx context.Context) error {
		err := s.reverify(ctx)
		if e := s.now.Load().engine; e != nil && failing && err == nil { // Failed compactions may succeed now.
			e.upkeep.clear()
			e.reclaimer.request(tablesReadable)
		}
		failing = err != nil
		return err
	})
}

// reverify verifies those of the unverified tables that the database still uses.
func (s *Store) reverify(ctx context.Context) error {
	paths := s.cfg.unverified.list()
	if len(paths) == 0 {
		return nil
	}
	live, err := s.tablePaths(ctx)
	if err != nil {
		return err
	}
	for _, path := range paths {
		if _, used := slices.BinarySearch(live, path); !used {
			s.cfg.unverified.remove(path)
		}
	}
	return s.verifyTables(ctx, s.cfg.unverified.list())
}

// tablePaths returns the files of all tables.
func (s *Store) tablePaths(ctx context.Context) (paths []string, err error) {
	err = s.useBesideClaims(ctx, func(e *engine) error {
		tables, err := e.tables()
		for i := range tables {
			paths = append(paths, e.tablePath(&tables[i]))
		}
		return err
	})
	slices.Sort(paths)
	return slices.Compact(paths), err
}
