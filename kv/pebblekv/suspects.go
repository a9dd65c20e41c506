package pebblekv

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/thunderdb/thunderdb/internal/base/oserr"
	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/base/task"
	"github.com/thunderdb/thunderdb/internal/vocab/damage"
	"github.com/thunderdb/thunderdb/kv/pebblekv/internal/integrity"
)

// A damaged table is handled by one goroutine, in these steps:
//
//  1. A failed read or the scrub (scrub.go) makes the table a suspect.
//  2. All its blocks are verified. Partitions with keys in a bad block are closed to reads and writes (this file).
//  3. The tables with keys of these partitions are set aside, and the partitions are cut out of the database
//     (excise.go). Compactions no longer meet the damage, and the node can refill the partitions (control.go).
//  4. The counts and the expiry index are rebuilt (recount.go).

// suspects is the set of possibly damaged tables that await inspection. It is safe for concurrent use.
type suspects struct {
	added chan struct{} // signaled when a table is added; has a buffer of one
	// hindrance is the error that keeps the last inspection or excision from completing, or nil.
	hindrance atomic.Pointer[error]

	mu      sync.Mutex      // guards what follows
	byPath  map[string]bool // true if the damage was seen by a read that bypassed the page cache
	repeats map[string]int  // the number of calls to failsRepeatedly for each path
}

func newSuspects() *suspects {
	return &suspects{added: make(chan struct{}, 1), byPath: map[string]bool{}, repeats: map[string]int{}}
}

func (s *suspects) add(path string, uncached bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, known := s.byPath[path]
	s.byPath[path] = s.byPath[path] || uncached
	if !known {
		sleep.Wake(s.added)
	}
}

func (s *suspects) list() map[string]bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.byPath)
}

// hasUncached reports whether any table awaiting inspection was reported by a read that bypassed the page cache.
func (s *suspects) hasUncached() bool {
	for _, uncached := range s.list() {
		if uncached {
			return true
		}
	}
	return false
}

func (s *suspects) remove(path string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.byPath, path)
}

// failsRepeatedly records that a read hit a bad block that was already excised, and reports whether that keeps
// happening. A read that began before the excision can hit it once. Repeated failures mean that no part of the
// file can be used.
func (s *suspects) failsRepeatedly(path string) bool {
	const tolerated = 3
	s.mu.Lock()
	defer s.mu.Unlock()
	s.repeats[path]++
	return s.repeats[path] > tolerated
}

// errNewSuspect interrupts a recount, because inspecting a possibly damaged table is more urgent.
var errNewSuspect = errors.New("another table is suspect")

// containDamage inspects suspect tables, removes their damaged ranges and corrects the counts (steps 2 to 4),
// until ctx is done. It backs off after a failure.
func (s *Store) containDamage(ctx context.Context) {
	backoff := sleep.Backoff{First: s.cfg.pace.roomCheck, Max: 30 * s.cfg.pace.lastRetry}
	isolation := task.New(ctx, s.cfg.log, task.Spec{Name: "isolation of damage"})
	recount := task.New(ctx, s.cfg.log, task.Spec{Name: "recount of keys"})
	for failures := 0; ctx.Err() == nil; {
		var err error
		if s.hasDamageToContain() {
			err = s.useBesideClaims(ctx, func(e *engine) error { return s.containOnce(ctx, e) })
		}
		isolation.Report(unlessFull(err))
		if err == nil && s.incidents.load().Recount {
			err = s.use(ctx, func(e *engine) error { return s.recount(ctx, e) })
			if errors.Is(err, errNewSuspect) {
				err = nil
			}
			recount.Report(unlessFull(err))
		}
		if err == nil {
			failures = 0
			s.cfg.suspects.hindrance.Store(nil)
			select {
			case <-ctx.Done():
			case <-s.cfg.suspects.added:
				sleep.For(ctx, s.cfg.pace.roomCheck) // Avoid a busy loop if reads keep failing for another reason.
			}
			continue
		}
		s.cfg.suspects.hindrance.Store(&err)
		if ctx.Err() == nil && s.throttle.Allow("contain") {
			s.cfg.log.Warn("cannot isolate the damage to the store yet; will retry", "dir", s.cfg.dir, "error", err)
		}
		sleep.For(ctx, backoff.Delay(failures))
		failures++
	}
}

func (s *Store) hasDamageToContain() bool {
	h := s.incidents.load()
	return len(s.cfg.suspects.list()) > 0 || len(h.tableIncidents()) > 0
}

func (s *Store) containOnce(ctx context.Context, e *engine) error {
	var failed error
	for path, uncached := range s.cfg.suspects.list() {
		err := s.inspect(ctx, e, path, uncached)
		if errors.As(err, new(*integrity.ReadError)) { // This table must not delay the repair of others.
			s.cfg.unverified.add(path)
		} else if err != nil {
			failed = err
			continue
		}
		s.cfg.suspects.remove(path)
	}
	if len(s.incidents.load().tableIncidents()) == 0 {
		return failed
	}
	return errors.Join(failed, e.withoutClaims(ctx, func() error { return s.emptyDamaged(ctx, e) }))
}

// inspect verifies a table, and opens an incident if the database uses a bad block of it.
func (s *Store) inspect(ctx context.Context, e *engine, path string, uncached bool) error {
	findings, err := s.cfg.findDamage(ctx, path, uncached)
	if err != nil || findings.Cause == nil {
		return err
	}
	if err := e.placement.present(); err != nil { // The open table may be intact, and the only copy.
		return err
	}
	// The tables are listed afterwards, because a compaction may have deleted the file meanwhile.
	tables, err := e.tables()
	if err != nil {
		return err
	}
	tables = slices.DeleteFunc(tables, func(t pebble.SSTableInfo) bool { return e.tablePath(&t) != path })
	damaged := e.extentOfRanges(tables, findings.Ranges)
	if damaged.empty() && !uncached && len(tables) > 0 && s.cfg.suspects.failsRepeatedly(path) {
		damaged = e.extentOfRanges(tables, []integrity.Range{{}})
	}
	known := slices.ContainsFunc(s.incidents.load().tableIncidents(), func(in *incident) bool {
		return in.File == path && in.contains(damaged)
	})
	if damaged.empty() || known {
		return nil
	}
	s.noteDamage(path, plain(findings.Cause), damaged)
	return nil
}

// noteDamage opens an incident, and closes its partitions.
func (s *Store) noteDamage(path, cause string, damaged extent) {
	s.incidents.note(incident{
		Incident: damage.Incident{File: path, Cause: cause, Partitions: len(damaged.Closed)},
		Stage:    stageFound, extent: damaged,
	})
	s.cfg.log.Error("a file of the store is damaged; its partitions are unavailable on this node until they are repaired: see thunderdb status",
		"path", path, "partitions", len(damaged.Closed), "error", cause)
}

// extentOfRanges returns the parts of the database that overlap ranges within the bounds of the given tables.
func (c *config) extentOfRanges(tables []pebble.SSTableInfo, ranges []integrity.Range) (x extent) {
	for _, t := range tables {
		for _, r := range ranges {
			x = x.union(c.extentOf(clamp(r, &t)))
		}
	}
	return x
}

// clamp returns the part of a range that a table uses. A virtual table uses only a part of its file.
func clamp(r integrity.Range, t *pebble.SSTableInfo) (first, last []byte) {
	first = t.Smallest.UserKey
	if bytes.Compare(r.First, first) > 0 {
		first = r.First
	}
	last = t.Largest.UserKey
	if r.Last != nil && bytes.Compare(r.Last, last) < 0 {
		last = r.Last
	}
	return first, last
}

// findDamage verifies a table. An I/O error counts as damage only if it repeats while the disk otherwise works.
func (c *config) findDamage(ctx context.Context, path string, uncached bool) (integrity.Findings, error) {
	inspector := c.inspector(uncached)
	findings, err := inspector.Inspect(ctx, path)
	if err != nil || !oserr.UnreadableData(findings.Cause) {
		return findings, err
	}
	sleep.For(ctx, c.pace.roomCheck)
	if err := c.checkDisk(); err != nil {
		return integrity.Findings{}, err
	}
	return inspector.Inspect(ctx, path)
}

func (c *config) inspector(uncached bool) integrity.Inspector {
	open := func(path string) (vfs.File, error) { return c.fs.Open(path) }
	if uncached {
		open = func(path string) (vfs.File, error) { return integrity.OpenUncached(c.fs, path) }
	}
	return integrity.Inspector{Open: open, Options: readerOptions()}
}

// readerOptions returns the options for reading an SSTable directly, without opening its database.
func readerOptions() sstable.ReaderOptions {
	opts := &pebble.Options{Merger: countsMerger()}
	opts.EnsureDefaults()
	return opts.MakeReaderOptions()
}

// checkDisk returns an error unless FORMAT or SYNCED can be read from the disk. This distinguishes a damaged
// file from an outage of the whole disk, which may come back with all its data.
func (c *config) checkDisk() error {
	var err error
	for _, name := range []string{formatName, syncedName} {
		var f vfs.File
		if f, err = integrity.OpenUncached(c.fs, c.path(name)); err != nil {
			continue
		}
		_, err = f.ReadAt(make([]byte, 1), 0)
		_ = f.Close() // It was only read.
		if err == nil || errors.Is(err, io.EOF) {
			return nil
		}
	}
	return fmt.Errorf("the disk fails all reads: %w", err)
}

// isFileDamage reports whether an error of reading a file means that the file is damaged or missing.
func (c *config) isFileDamage(err error) bool {
	return integrity.IsDamage(err) && (!oserr.UnreadableData(err) || c.checkDisk() == nil)
}

// tables lists the tables of all levels.
func (e *engine) tables() ([]pebble.SSTableInfo, error) {
	levels, err := e.db.SSTables()
	if err != nil {
		return nil, e.mapError("list the tables", err)
	}
	return slices.Concat(levels...), e.trusted()
}

func tableName(t *pebble.SSTableInfo) string { return t.BackingSSTNum.String() + ".sst" }

func (c *config) tablePath(t *pebble.SSTableInfo) string {
	return c.fs.PathJoin(c.path(databaseName), tableName(t))
}
