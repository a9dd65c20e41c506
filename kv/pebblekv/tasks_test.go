package pebblekv

import (
	"errors"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/base/task"
	"github.com/thunderdb/thunderdb/internal/vocab/damage"
	"github.com/thunderdb/thunderdb/kv"
)

var errUnknown = errors.New("an unknown error")

// failingDisk fails some operations on some files.
type failingDisk struct {
	rule atomic.Pointer[func(errorfs.Op) error]
}

func failDisk(cfg *config) *failingDisk {
	disk := new(failingDisk)
	cfg.fs = injectInto(cfg.fs, func(op errorfs.Op) error {
		if rule := disk.rule.Load(); rule != nil {
			return (*rule)(op)
		}
		return nil
	})
	return disk
}

// fail makes operations fail on the paths that end with suffix.
func (d *failingDisk) fail(err error, suffix string, kinds ...errorfs.OpKind) {
	d.rule.Store(new(func(op errorfs.Op) error {
		if !strings.HasSuffix(op.Path, suffix) || !slices.Contains(kinds, op.Kind) {
			return nil
		}
		return &os.PathError{Op: "inject", Path: op.Path, Err: err}
	}))
}

func (d *failingDisk) heal() { d.rule.Store(nil) }

func awaitTrue(t *testing.T, what string, holds func() bool) {
	t.Helper()
	await(t, upkeepPatience, what, func() error {
		if !holds() {
			return kv.ErrUnavailable
		}
		return nil
	})
}

func awaitNoFailure(t *testing.T, s *Store) {
	t.Helper()
	awaitTrue(t, "the end of all failures", func() bool { return len(storeTasks{s}.TaskFailures()) == 0 })
}

func isFailing(s *Store, name string) bool {
	return slices.ContainsFunc(storeTasks{s}.TaskFailures(), func(f task.Failure) bool {
		return f.Task == name && strings.Contains(f.Err.Error(), errUnknown.Error())
	})
}

// overlapTables writes a table that a compaction must merge with the existing ones.
func overlapTables(t *testing.T, s *Store) {
	t.Helper()
	must(t, s.SaveMeta(t.Context(), "identity", []byte("n1")))
	must(t, s.now.Load().engine.flushMemTables(t.Context()))
}

func TestEveryTaskReportsAnUnknownError(t *testing.T) {
	t.Parallel()
	failWrites := func(_ *testing.T, s *Store, disk *failingDisk) {
		disk.fail(errUnknown, "", errorfs.OpFileWrite)
		_ = put(s, wideEntry(9999, 10))
	}
	for name, provoke := range map[string]func(*testing.T, *Store, *failingDisk){
		"writing to disk":        failWrites,
		"reopening of the store": failWrites,
		"scrub": func(t *testing.T, s *Store, disk *failingDisk) {
			disk.fail(errUnknown, ".sst", errorfs.OpOpen)
			must(t, s.scrub(t.Context()))
		},
		"flush and compaction": func(t *testing.T, s *Store, disk *failingDisk) {
			overlapTables(t, s)
			disk.fail(errUnknown, ".sst", errorfs.OpFileReadAt)
			_ = s.now.Load().engine.reclaimer.compactAll(t.Context())
		},
		"disk space reclamation": func(t *testing.T, s *Store, disk *failingDisk) {
			overlapTables(t, s)
			disk.fail(errUnknown, ".sst", errorfs.OpFileReadAt)
			s.now.Load().engine.reclaimer.garbage.shrink(1 << 30)
		},
		"deletion of obsolete files": func(t *testing.T, s *Store, disk *failingDisk) {
			disk.fail(errUnknown, ".sst", errorfs.OpRemove)
			overlapTables(t, s)
			must(t, s.now.Load().engine.reclaimer.compactAll(t.Context()))
		},
		"sync of SYNCED": func(t *testing.T, s *Store, disk *failingDisk) {
			disk.fail(errUnknown, syncedName, errorfs.OpFileWriteAt)
			must(t, put(s, wideEntry(9999, 10)))
		},
		"store directory check": func(_ *testing.T, _ *Store, disk *failingDisk) {
			disk.fail(errUnknown, databaseName, errorfs.OpStat)
		},
		"isolation of damage": func(_ *testing.T, s *Store, disk *failingDisk) {
			disk.fail(errUnknown, "", errorfs.OpMkdirAll)
			s.incidents.note(incident{Stage: stageFound, extent: extent{Expiry: true}})
			sleep.Wake(s.cfg.suspects.added)
		},
		"recount of keys": func(_ *testing.T, s *Store, disk *failingDisk) {
			disk.fail(errUnknown, ".sst", errorfs.OpFileReadAt)
			s.incidents.noteRecount()
			sleep.Wake(s.cfg.suspects.added)
		},
		"build of summaries": func(t *testing.T, s *Store, disk *failingDisk) {
			disk.fail(errUnknown, ".sst", errorfs.OpFileReadAt)
			e := s.now.Load().engine
			must(t, e.resetDerived(e.deleteDerived))
		},
		"verification of summaries": func(_ *testing.T, _ *Store, disk *failingDisk) {
			disk.fail(errUnknown, ".sst", errorfs.OpFileReadAt)
		},
		"release of quarantined files": func(_ *testing.T, s *Store, disk *failingDisk) {
			disk.fail(errUnknown, historyName+".tmp", errorfs.OpCreate)
			s.incidents.note(incident{Incident: damage.Incident{Repaired: time.Now()}, RebuiltBy: "cluster", KeptBytes: 1 << 40})
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d, _, _ := settled(t)
			d.cfg.fs = newSizedFS(d.cfg.fs)
			d.cfg.cache = 1
			d.cfg.manualCompactions = true
			d.cfg.pace.placementCheck = 10 * time.Millisecond
			d.cfg.pace.reclaimCheck = 10 * time.Millisecond
			if name == "verification of summaries" {
				d.cfg.pace.verifyRest = 10 * time.Millisecond
			}
			disk := failDisk(&d.cfg)
			s := mustOpen(t, d.cfg)
			defer s.Close()
			provoke(t, s, disk)
			awaitTrue(t, "the failure", func() bool { return isFailing(s, name) })
			if name == "flush and compaction" || name == "disk space reclamation" { // These end with that of the scrub.
				awaitTrue(t, "the scrub's failure", func() bool { return isFailing(s, "scrub") })
			}
			disk.heal()
			if name != "writing to disk" { // That ends after quietPeriod.
				awaitTrue(t, "its end", func() bool { return !isFailing(s, name) })
			}
			if closed := s.cfg.gate.Closed(); len(closed) > 0 {
				t.Errorf("the error was taken for damage to %d partitions", len(closed))
			}
		})
	}
}

func TestClaimsThatCannotBeStoredAreReported(t *testing.T) {
	t.Parallel()
	const name = "storing of claims"
	cfg := small("/store", vfs.NewMem())
	cfg.pace.claimRound = time.Millisecond
	disk := failDisk(&cfg)
	s := openWaiting(t, cfg)
	must(t, s.Close())
	// An open store would replace an engine whose disk has failed, and that ends the task.
	e, err := s.openEngine()
	must(t, err)
	w := work{engine: e, entries: someClaims(20)}

	e.claims.turn <- struct{}{} // The claims wait until the disk fails.
	must(t, w.apply(t.Context()))
	disk.fail(errUnknown, "", errorfs.OpFileWrite)
	<-e.claims.turn
	awaitTrue(t, "the failure", func() bool { return isFailing(s, name) })

	_ = e.close() // It repeats the error of the disk.
	awaitTrue(t, "its end", func() bool { return !isFailing(s, name) })
}

func TestTableMergerReportsAnUnknownError(t *testing.T) {
	t.Parallel()
	if testing.Short() || raceEnabled {
		t.Skip("only a store with many tables merges them")
	}
	const (
		name      = "merging of small tables"
		batch     = 4
		valueSize = 4000
	)
	cfg := small("/store", vfs.NewMem())
	cfg.memTable = 64 << 10
	cfg.cache = 1
	cfg.partitions = 1
	cfg.noSync = true
	cfg.pace.reclaimCheck = time.Hour
	disk := failDisk(&cfg)
	s := mustOpen(t, cfg)
	defer s.Close()
	e := s.now.Load().engine
	for written := 0; int64(written)*valueSize < largeStore*cfg.memTable*11/10; written += batch {
		entries := entriesOf(batch, func(i int) kv.Entry { return wideEntry(1e6+written+i, valueSize) })
		must(t, s.Apply(t.Context(), entries, nil))
	}
	must(t, e.flushMemTables(t.Context()))
	awaitTrue(t, "the compactions", func() bool { return e.db.Metrics().Compact.NumInProgress == 0 })

	disk.fail(errUnknown, ".sst", errorfs.OpFileReadAt)
	e.background.Go(func() { e.keepMergingTables(10 * time.Millisecond) })
	awaitTrue(t, "the failure", func() bool { return isFailing(s, name) })
	disk.heal()
	awaitTrue(t, "its end", func() bool { return !isFailing(s, name) })
}

func TestRecurringFailureEndsAfterAQuietPeriod(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var set task.Set
		r := recurring{task: task.New(set.Context(t.Context()), nil, reclaimTask)}
		for want := range 3 {
			if earlier := r.note(errUnknown); earlier != want {
				t.Errorf("%d earlier failures, want %d", earlier, want)
			}
			time.Sleep(quietPeriod - time.Second)
		}
		if failures := set.TaskFailures(); len(failures) != 1 || !failures[0].Persistent() {
			t.Errorf("the failures are %v; want one persistent failure", failures)
		}
		time.Sleep(2 * time.Second)
		if failures := set.TaskFailures(); len(failures) > 0 {
			t.Errorf("%v outlast the quiet period", failures)
		}
	})
}

func TestFailingCompactionsBackOff(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		backoff := compactionBackoff{delays: usualPace.retries()}
		began := time.Now()
		for range 20 {
			backoff.ended(pebble.CompactionInfo{Err: errUnknown})
			backoff.wait(t.Context())
		}
		if took := time.Since(began); took < 20*time.Second {
			t.Errorf("20 attempts took only %v", took)
		}
	})
}

func TestUnreadableTablesDoNotStopTheScrub(t *testing.T) {
	t.Parallel()
	d, _, others := settled(t)
	d.cfg.cache = 1 // Nothing is preloaded.
	d.flip(t, others[0], 100)
	disk := failDisk(&d.cfg)
	s := mustOpen(t, d.cfg)
	defer s.Close()
	disk.rule.Store(new(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpOpen && slices.Contains(others[1:], op.Path) {
			return errUnknown
		}
		return nil
	}))
	must(t, s.scrub(t.Context()))
	awaitTrue(t, "finding the damage", func() bool { return len(s.cfg.gate.Closed()) > 0 })
	if report := s.DamageControl().Report(); report.Found != 1 || report.Incidents[0].File != others[0] || !report.Scrubbed.IsZero() {
		t.Errorf("the store reports %+v; want one finding, in %s, and an unfinished scrub", report, others[0])
	}
}

func TestSalvageDoesNotSkipBlocksAfterAnUnknownError(t *testing.T) {
	t.Parallel()
	for _, suffix := range []string{".sst", ".log"} {
		d := newLoggedFixture(t, false)
		losses["a missing MANIFEST"](t, d)
		d.cfg.setAside = true
		disk := failDisk(&d.cfg)
		s := mustOpen(t, d.cfg)
		disk.rule.Store(new(func(op errorfs.Op) error {
			if op.Kind == errorfs.OpFileReadAt && op.Offset == 0 && strings.HasSuffix(op.Path, suffix) {
				return syscall.ENOMEM
			}
			return nil
		}))
		if err := damage.LossOf(s).SalvageSetAside(t.Context(), func([]kv.Entry) error { return nil }); err == nil {
			t.Errorf("the salvage has skipped intact blocks of %s files", suffix)
		}
		must(t, s.Close())
	}
}

func TestTableThatIsOpenOnWindowsIsDeletedLater(t *testing.T) {
	t.Parallel()
	d, first, _ := settled(t)
	reader, err := d.cfg.fs.Open(first[0])
	must(t, err)
	d.cfg.fs.(*vfs.MemFS).UseWindowsSemantics(true)
	s := mustOpen(t, d.cfg)
	defer s.Close()
	e := s.now.Load().engine
	overlapTables(t, s)
	must(t, e.reclaimer.compactAll(t.Context()))
	awaitTrue(t, "the first attempt", func() bool { return slices.Contains(e.undeleted.list(), first[0]) })
	must(t, reader.Close())
	awaitTrue(t, "the deletion", func() bool { return !slices.Contains(d.files(t, ".sst"), first[0]) })
}
