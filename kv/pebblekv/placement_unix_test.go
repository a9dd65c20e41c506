//go:build unix

package pebblekv

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/thunderdb/thunderdb/kv"
)

// openPlaced returns a store on a real disk. It has keys in its log, and in tables that it has not read yet.
func openPlaced(t *testing.T) (*fixture, *Store) {
	t.Helper()
	cfg := small(filepath.Join(t.TempDir(), "store"), vfs.Default)
	cfg.partitions = 5
	cfg.cache = 1
	cfg.manualCompactions = true
	cfg.pace.placementCheck = 5 * time.Millisecond
	s := mustOpen(t, cfg)
	t.Cleanup(func() { s.Close() })
	d := &fixture{cfg: s.cfg, model: newModel()}
	entries := entriesOf(50, func(i int) kv.Entry { return wideEntry(i, 100) })
	must(t, s.Apply(t.Context(), entries[1:], nil))
	overlapTables(t, s)
	must(t, put(s, entries[0]))
	d.model.acknowledged(entries)
	return d, s
}

func awaitRefusal(t *testing.T, s *Store, path string) {
	t.Helper()
	awaitTrue(t, "noticing "+path, func() bool { return s.DamageControl().Report().Missing == path })
	for _, err := range []error{put(s, wideEntry(99, 10)), s.SaveMeta(t.Context(), "clock", nil)} {
		if !errors.Is(err, kv.ErrUnavailable) || !strings.Contains(err.Error(), path) {
			t.Errorf("a write returns %v, want an error that names %s", err, path)
		}
	}
}

func TestDeletedStoreRejectsWritesAndServesReads(t *testing.T) {
	t.Parallel()
	for name, pathIn := range map[string]func(*testing.T, *fixture) string{
		"store":    func(_ *testing.T, d *fixture) string { return d.cfg.dir },
		"database": func(_ *testing.T, d *fixture) string { return d.cfg.path(databaseName) },
		"MANIFEST": func(t *testing.T, d *fixture) string { return d.newest(t, "MANIFEST") },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d, s := openPlaced(t)
			e := s.now.Load().engine
			path := pathIn(t, d)
			e.placement.mu.Lock() // The store must not see half of the deletion, and create files meanwhile.
			err := os.RemoveAll(path)
			e.placement.mu.Unlock()
			must(t, err)
			_, err = e.db.AsyncFlush() // A busy store needs new files before its next check.
			must(t, err)
			awaitRefusal(t, s, path)
			must(t, s.scrub(t.Context()))
			d.model.check(t, s)
			if err := s.Close(); err == nil {
				t.Error("Close reports no error")
			}
			if _, err := os.Stat(path); err == nil {
				t.Errorf("%s was created again", path)
			}
		})
	}
}

func TestReplacedStoreResumesOnlyWithItsOwnDirectory(t *testing.T) {
	t.Parallel()
	for _, reopens := range []bool{false, true} {
		d, s := openPlaced(t)
		dir := d.cfg.dir
		must(t, os.Rename(dir, dir+".moved"))
		awaitRefusal(t, s, dir)
		must(t, os.CopyFS(dir, os.DirFS(dir+".moved")))
		copied := d.contents(t)
		must(t, s.checkPlacement(t.Context()))
		if reopens {
			_, _ = s.now.Load().engine.db.AsyncFlush()
			awaitTrue(t, "an attempt to reopen", func() bool { return s.now.Load().again })
		}
		awaitRefusal(t, s, dir)
		if !maps.Equal(d.contents(t), copied) {
			t.Error("the store has changed the other directory")
		}
		must(t, os.RemoveAll(dir))
		must(t, os.Rename(dir+".moved", dir))
		waitWorking(t, s, d.model)
		d.model.check(t, s)
	}
}

func TestWritesOfADeletedLogAreSavedFromMemory(t *testing.T) {
	t.Parallel()
	d, s := openPlaced(t)
	log := d.newest(t, ".log")
	for _, path := range d.files(t, ".log") {
		mustRemove(t, d.cfg.fs, path)
	}
	awaitTrue(t, "the report", func() bool { return s.DamageControl().Report().Found > 0 })
	if got := s.DamageControl().Report().Incidents[0]; got.File != log || got.Repaired.IsZero() {
		t.Errorf("the store reports %+v; want a repaired incident for %s", got, log)
	}
	waitWorking(t, s, d.model)
	must(t, s.Close())
	s = mustOpen(t, d.cfg)
	defer s.Close()
	d.model.check(t, s)
}
