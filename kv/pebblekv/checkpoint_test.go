package pebblekv

import (
	"errors"
	"strings"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/thunderdb/thunderdb/internal/vocab/damage"
	"github.com/thunderdb/thunderdb/kv"
)

// ruinTables damages the footer of every table.
func (d *fixture) ruinTables(t *testing.T) {
	t.Helper()
	for _, path := range d.files(t, ".sst") {
		if size := len(d.read(t, path)); size >= 20 {
			d.flip(t, path, size-20)
		}
	}
}

func TestMetadataSurvivesDamageToItsTable(t *testing.T) {
	t.Parallel()
	d, first, _ := settled(t)
	d.flip(t, first[0], len(d.read(t, first[0]))-20)
	s := mustOpen(t, d.cfg)
	checkMeta(t, s, "n1")
	awaitContained(t, s)
	lost := d.checkIsolated(t, s)
	if len(lost) == 0 || len(lost) > len(d.model.sure)/8 {
		t.Errorf("%d of %d keys are unavailable, want those of one table", len(lost), len(d.model.sure))
	}
	refill(t, s, lost)
	must(t, s.Close())

	d.useAsEarlierRelease(t, 0) // Afterwards only the tables have the metadata.
	s = mustOpen(t, d.cfg)
	defer s.Close()
	checkMeta(t, s, "n1")
	d.model.check(t, s)
}

func TestCheckpointIsNotUsedAfterARollback(t *testing.T) {
	t.Parallel()
	for _, ruined := range []bool{false, true} {
		d, _, _ := settled(t)
		db, err := pebble.Open(d.cfg.path(databaseName), &pebble.Options{FS: d.cfg.fs, Merger: countsMerger(), Logger: pebbleLog{log: d.cfg.log}})
		must(t, err)
		must(t, db.Set(metaKey("identity"), []byte("newer"), pebble.Sync))
		must(t, errors.Join(db.Flush(), db.Close()))
		if ruined {
			d.ruinTables(t)
			refusal(t, d.cfg, kv.ErrCorrupt, "own state")
			continue
		}
		s := mustOpen(t, d.cfg)
		checkMeta(t, s, "newer")
		must(t, s.Close())
	}
}

// The power fails before each sync, and all tables are damaged as well.
func TestMetadataIsNeverStaleAfterAPowerCut(t *testing.T) {
	t.Parallel()
	type cut struct {
		disk  vfs.FS
		saved byte
	}
	var mu sync.Mutex // guards cuts and saved
	var cuts []cut
	var saved byte
	mem := vfs.NewCrashableMem()
	cfg := crashConfig(mem)
	cfg.manualCompactions = true
	disk := failDisk(&cfg)
	s := mustOpen(t, cfg)
	must(t, s.SaveMeta(t.Context(), "ceiling", []byte{0}))
	overlapTables(t, s)
	disk.rule.Store(new(func(op errorfs.Op) error {
		mu.Lock()
		defer mu.Unlock()
		if isSync(op) {
			cuts = append(cuts, cut{mem.CrashClone(vfs.CrashCloneCfg{}), saved})
		}
		return nil
	}))
	for ceiling := byte(1); ceiling <= 3; ceiling++ {
		must(t, s.SaveMeta(t.Context(), "ceiling", []byte{ceiling}))
		mu.Lock()
		saved = ceiling
		mu.Unlock()
		if ceiling == 1 {
			overlapTables(t, s)
		} else {
			must(t, s.Close())
			s = mustOpen(t, cfg)
		}
	}
	must(t, s.Close())

	survived := 0
	for _, c := range cuts {
		d := &fixture{cfg: crashConfig(c.disk)}
		d.ruinTables(t)
		s, err := open(d.cfg)
		if errors.As(err, new(*damage.LossError)) {
			continue
		}
		must(t, err)
		survived++
		checkMeta(t, s, "n1")
		if got, err := s.LoadMeta(t.Context(), "ceiling"); err != nil || got[0] < c.saved {
			t.Errorf("the ceiling is %v, %v after %d was saved", got, err, c.saved)
		}
		must(t, s.Close())
	}
	if survived < len(cuts)/3 {
		t.Errorf("the metadata has survived only %d of %d power cuts", survived, len(cuts))
	}
}

func TestInterruptedRepairOfMetadataContinues(t *testing.T) {
	t.Parallel()
	d, _, _ := settled(t)
	s := mustOpen(t, d.cfg)
	must(t, s.now.Load().engine.db.Excise(t.Context(), metadataSpan))
	must(t, s.Close())
	must(t, s.incidents.update(func(h *history) { h.add(incident{Stage: stageKept, extent: extent{Metadata: true}}) }))
	s = mustOpen(t, d.cfg)
	defer s.Close()
	awaitContained(t, s)
	checkMeta(t, s, "n1")
	d.model.check(t, s)
}

func TestLargeMetadataIsNotCopiedIntoEachLog(t *testing.T) {
	t.Parallel()
	cfg := crashConfig(vfs.NewMem())
	large := strings.Repeat("x", int(cfg.memTable))
	s := mustOpen(t, cfg)
	must(t, s.SaveMeta(t.Context(), "identity", []byte(large)))
	must(t, s.now.Load().engine.flushMemTables(t.Context()))
	must(t, s.Close())
	if known, err := cfg.verifyDatabase(); err != nil || known.logged.meta != nil {
		t.Errorf("the log has %d records of metadata: %v", len(known.logged.meta), err)
	}
	s = mustOpen(t, cfg)
	defer s.Close()
	checkMeta(t, s, large)
}
