package pebblekv

import (
	"bytes"
	"errors"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/thunderdb/thunderdb/internal/vocab/damage"
	"github.com/thunderdb/thunderdb/kv"
)

// lastValue is the value of the last write to a fixture from newLoggedFixture.
const lastValue = "the last acknowledged value"

// newLoggedFixture returns a store with tables and a log, as a clean stop or the crash of its process leaves it.
func newLoggedFixture(t *testing.T, crash bool) *fixture {
	t.Helper()
	d := newFixture(t)
	var crashed atomic.Bool
	cfg := d.cfg
	cfg.fs = errorfs.Wrap(cfg.fs, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if crashed.Load() && op.Kind.ReadOrWrite() == errorfs.OpIsWrite {
			return &os.PathError{Op: "write", Path: op.Path, Err: syscall.EIO}
		}
		return nil
	}))
	s := mustOpen(t, cfg)
	must(t, s.DamageControl().(damage.LossControl).SetReplicated(true))
	must(t, s.SaveMeta(t.Context(), "identity", []byte("n1")))
	for n := range 12 {
		e := wideEntry(1000+n, 5000)
		if n == 11 {
			e.Value = []byte(lastValue)
		}
		must(t, put(s, e))
		d.model.acknowledged([]kv.Entry{e})
	}
	crashed.Store(crash)
	if err := s.Close(); err != nil && !crash {
		t.Fatal(err)
	}
	return d
}

// newest returns the file with the highest number of those with such names.
func (d *fixture) newest(t *testing.T, part string) string {
	t.Helper()
	paths := slices.DeleteFunc(d.files(t, part), func(path string) bool { return strings.Contains(path, "marker") != (part[0] == 'm') })
	return paths[len(paths)-1]
}

// contents returns the database's tables, logs and MANIFESTs.
func (d *fixture) contents(t *testing.T) map[string]string {
	t.Helper()
	contents := map[string]string{}
	for _, path := range d.files(t, "") {
		contents[path] = string(d.read(t, path))
	}
	return contents
}

// losses are the kinds of damage after which acknowledged writes may be missing. Each returns the damaged file.
var losses = map[string]func(t *testing.T, d *fixture) string{
	"a bit in the last write": func(t *testing.T, d *fixture) string {
		log := d.newest(t, ".log")
		d.flip(t, log, bytes.Index(d.read(t, log), []byte(lastValue)))
		return log
	},
	"a block in the middle of the log": func(t *testing.T, d *fixture) string {
		log := d.newest(t, ".log")
		d.overwrite(t, log, 12<<10, make([]byte, 4<<10))
		return log
	},
	"a cut log": func(t *testing.T, d *fixture) string {
		log := d.newest(t, ".log")
		data := d.read(t, log)
		mustWrite(t, d.cfg.fs, log, string(data[:bytes.Index(data, []byte(lastValue))]))
		return log
	},
	"a missing log": func(t *testing.T, d *fixture) string {
		log := d.newest(t, ".log")
		mustRemove(t, d.cfg.fs, log)
		return log
	},
	"a bit in the last edit": func(t *testing.T, d *fixture) string {
		manifest := d.newest(t, "MANIFEST")
		d.flip(t, manifest, len(d.read(t, manifest))-5)
		return manifest
	},
	"a missing MANIFEST": func(t *testing.T, d *fixture) string {
		manifest := d.newest(t, "MANIFEST")
		mustRemove(t, d.cfg.fs, manifest)
		return manifest
	},
	"a missing marker": func(t *testing.T, d *fixture) string {
		mustRemove(t, d.cfg.fs, d.newest(t, "marker.format"))
		return d.cfg.path(databaseName)
	},
}

func TestLossIsFoundBeforeAnyFileChanges(t *testing.T) {
	t.Parallel()
	for name, inflict := range losses {
		for moment, crash := range map[string]bool{"clean stop": false, "crash": true} {
			t.Run(name+" after a "+moment, func(t *testing.T) {
				t.Parallel()
				d := newLoggedFixture(t, crash)
				file := inflict(t, d)
				before := d.contents(t)
				_, err := open(d.cfg)
				loss, found := errors.AsType[*damage.LossError](err)
				if !found || loss.File != file || loss.Replication != damage.Replicated || !errors.Is(err, kv.ErrCorrupt) {
					t.Fatalf("Open returns %v, want the loss of %s", err, file)
				}
				if !maps.Equal(d.contents(t), before) {
					t.Error("the database has changed")
				}
			})
		}
	}
}

func TestSetAsideKeepsWhatIsReadable(t *testing.T) {
	t.Parallel()
	for name, mayLose := range map[string]int{"a missing MANIFEST": 0, "a bit in the last write": 1, "a block in the middle of the log": 6} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := newLoggedFixture(t, true)
			losses[name](t, d)
			d.cfg.setAside = true
			must(t, mustOpen(t, d.cfg).Close())
			d.cfg.setAside = false
			s := mustOpen(t, d.cfg)
			defer s.Close()
			loss := damage.LossOf(s)
			if !loss.NeedsQuarantine() || !loss.HasSetAside() || s.Stats(0).Entries != 0 {
				t.Fatalf("the store has %+v and reports %+v", s.Stats(0), s.DamageControl().Report())
			}
			checkMeta(t, s, "n1")
			must(t, loss.Quarantined())
			must(t, loss.SalvageSetAside(t.Context(), func(entries []kv.Entry) error { return s.Apply(t.Context(), entries, nil) }))
			missing := 0
			for key, want := range d.model.sure {
				switch got, err := s.Get(t.Context(), []byte(key), nil); {
				case errors.Is(err, kv.ErrNotFound):
					missing++
				case err != nil || !sameEntry(&got, &want):
					t.Errorf("Get(%q) = %.20q, %v; want the stored entry", key, got.Value, err)
				}
			}
			if missing > mayLose {
				t.Errorf("%d keys are missing, want at most %d", missing, mayLose)
			}
			must(t, loss.ReleaseSetAside(true))
			if kept, _ := d.cfg.fs.List(d.cfg.path(keptName)); len(kept) != 1 || loss.HasSetAside() || loss.NeedsQuarantine() {
				t.Errorf("%q are set aside, and the store reports %+v", kept, s.DamageControl().Report())
			}
		})
	}
}

func TestSalvageDoesNotBringBackPurgedKeys(t *testing.T) {
	t.Parallel()
	d := newLoggedFixture(t, false)
	purged := wideEntry(3, 0)
	s := mustOpen(t, d.cfg)
	must(t, s.Purge(t.Context(), []kv.Ref{{Key: purged.Key, Version: purged.Version}}, nil))
	must(t, s.Close())
	losses["a missing MANIFEST"](t, d)
	d.cfg.setAside = true
	s = mustOpen(t, d.cfg)
	defer s.Close()
	salvaged := 0
	must(t, damage.LossOf(s).SalvageSetAside(t.Context(), func(entries []kv.Entry) error {
		salvaged += len(entries)
		return nil
	}))
	if want := len(d.model.sure) - 1; salvaged != want {
		t.Errorf("%d entries were salvaged, want %d", salvaged, want)
	}
}

func TestRedundantFilesAreDeleted(t *testing.T) {
	t.Parallel()
	d := newLoggedFixture(t, false)
	losses["a cut log"](t, d)
	d.cfg.setAside = true
	s := mustOpen(t, d.cfg)
	defer s.Close()
	must(t, damage.LossOf(s).ReleaseSetAside(true))
	if kept, err := d.cfg.fs.List(d.cfg.path(keptName)); err != nil || len(kept) > 0 {
		t.Errorf("%q are still set aside: %v", kept, err)
	}
}

func TestDamageToOtherFilesLosesNothing(t *testing.T) {
	t.Parallel()
	for _, name := range []string{formatName, syncedName, historyName, "OPTIONS"} {
		for _, removed := range []bool{false, true} {
			d := newLoggedFixture(t, true)
			path := d.cfg.path(name)
			if name == "OPTIONS" {
				path = d.newest(t, name)
			}
			if removed {
				mustRemove(t, d.cfg.fs, path)
			} else {
				d.overwrite(t, path, 2, []byte("\n?\n"))
			}
			s := mustOpen(t, d.cfg)
			d.model.check(t, s)
			must(t, s.Close())
		}
	}
}

func TestLosingTheRecordOfARepairIsALoss(t *testing.T) {
	t.Parallel()
	d, _, others := settled(t)
	d.flip(t, others[0], 100)
	s := mustOpen(t, d.cfg)
	awaitContained(t, s)
	must(t, s.Close())
	mustRemove(t, d.cfg.fs, d.cfg.path(historyName))
	refusal(t, d.cfg, kv.ErrCorrupt, historyName)
}

// useAsEarlierRelease opens the database without keeping SYNCED, and writes entries again.
func (d *fixture) useAsEarlierRelease(t *testing.T, entries int) {
	t.Helper()
	memory := newCacheMemory(d.cfg.cache, 0)
	defer memory.blocks.Unref()
	db, err := pebble.Open(d.cfg.path(databaseName), d.cfg.pebble(newGuard(d.cfg.fs, func() {}, 0), memory, 1<<60, false))
	must(t, err)
	for n := range entries {
		e := wideEntry(n%damageEntries, 4000)
		must(t, db.Set(appendEntryKey(nil, kv.Partition(e.Key, d.cfg.partitions), e.Key), kv.AppendEntry(nil, &e), pebble.Sync))
	}
	must(t, db.Close())
}

func TestRollbackToAnEarlierReleaseIsNoLoss(t *testing.T) {
	t.Parallel()
	d := newLoggedFixture(t, true)
	for _, entries := range []int{0, 3, 300, 0} {
		d.useAsEarlierRelease(t, entries)
		s := mustOpen(t, d.cfg)
		d.model.check(t, s)
		must(t, s.Close())
	}
}

func TestManifestOfAnEarlierReleaseIsCheckedAgainstItsLogs(t *testing.T) {
	t.Parallel()
	d := newFixture(t)
	d.useAsEarlierRelease(t, 3)
	manifest := d.newest(t, "MANIFEST")
	intact := d.read(t, manifest)

	d.flip(t, manifest, len(intact)/8)
	refusal(t, d.cfg, kv.ErrCorrupt, "is damaged")

	mustWrite(t, d.cfg.fs, manifest, string(intact)+"a torn edit")
	s := mustOpen(t, d.cfg)
	defer s.Close()
	d.model.check(t, s)
}

// Each power cut keeps another part of what was not synced, also of SYNCED.
func TestPowerCutDuringWritesIsNoLoss(t *testing.T) {
	t.Parallel()
	disk := vfs.NewCrashableMem()
	s := mustOpen(t, crashConfig(disk))
	defer s.Close()
	writing := make(chan error, 1)
	go func() {
		var err error
		for n := 0; n < 400 && err == nil; n++ {
			err = put(s, wideEntry(n, 9000))
		}
		writing <- err
	}()
	random := rand.New(rand.NewPCG(1, 2))
	for range 30 {
		cut := disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: random.IntN(101), RNG: random})
		must(t, mustOpen(t, crashConfig(cut)).Close())
	}
	must(t, <-writing)
}

func TestReopeningReportsALoss(t *testing.T) {
	t.Parallel()
	d := newLoggedFixture(t, false)
	s := mustOpen(t, d.cfg)
	defer s.Close()
	last := kv.Entry{Key: []byte("k"), Value: []byte(lastValue), Version: kv.Version{Time: 1}}
	must(t, put(s, last))
	losses["a bit in the last write"](t, d)
	s.now.Load().engine.disk.fail(&fault{op: "write", err: syscall.EIO})
	<-damage.LossOf(s).Lost()
	if _, err := s.Get(t.Context(), last.Key, nil); !errors.Is(err, kv.ErrLost) {
		t.Errorf("Get returns %v; want ErrLost", err)
	}
}

func TestOneFailedReadOfTheLogIsNoLoss(t *testing.T) {
	t.Parallel()
	d := newLoggedFixture(t, true)
	log := d.newest(t, ".log")
	var failed atomic.Bool
	d.cfg.fs = errorfs.Wrap(d.cfg.fs, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileRead && op.Path == log && !failed.Swap(true) {
			return &os.PathError{Op: "read", Path: op.Path, Err: syscall.EIO}
		}
		return nil
	}))
	s := mustOpen(t, d.cfg)
	defer s.Close()
	if found := s.DamageControl().Report().Found; !failed.Load() || found > 0 {
		t.Errorf("a read has failed: %t; the store has found %d damaged files", failed.Load(), found)
	}
}
