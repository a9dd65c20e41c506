package pebblekv

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/thunderdb/thunderdb/kv"
)

func TestTablesGrowOnlyOnLargeDisks(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		memTable, disk int64
		wantMiB        [7]int64
	}{
		{8 << 20, 1 << 30, [7]int64{2, 2, 2, 2, 2, 2, 2}},
		{8 << 20, 1 << 40, [7]int64{2, 2, 2, 2, 8, 16, 32}},
		{32 << 20, 1 << 40, [7]int64{8, 8, 8, 8, 8, 16, 32}},
	} {
		var opts pebble.Options
		(&config{memTable: c.memTable}).configureLevels(&opts, nil, c.disk)
		for i, size := range opts.TargetFileSizes {
			if size != c.wantMiB[i]<<20 {
				t.Errorf("%+v: TargetFileSizes = %v; want the sizes in wantMiB", c, opts.TargetFileSizes)
			}
		}
	}
}

func TestLargeFilterIsWrittenOnlyIfCacheCanHoldIt(t *testing.T) {
	t.Parallel()
	memory := newCacheMemory(64<<20, 0)
	defer memory.blocks.Unref()
	var opts pebble.Options
	(&config{memTable: defaultMemTable}).configureLevels(&opts, memory, 1<<40)
	for _, c := range []struct {
		stored      int64
		level, keys int
		selective   bool
	}{
		{1e7, 6, uncachedFilterKeys + 1, true},
		{1e9, 4, uncachedFilterKeys + 1, true},
		{1e9, 6, uncachedFilterKeys, true},
		{1e9, 6, uncachedFilterKeys + 1, false},
	} {
		memory.entries.Store(c.stored)
		writer := opts.Levels[c.level].FilterPolicy.NewWriter(pebble.TableFilter)
		for i := range c.keys {
			writer.AddKey(benchKey(uint64(i)))
		}
		filter := writer.Finish(nil)
		if selective := len(filter) > c.keys; selective != c.selective {
			t.Errorf("%+v: the filter has %d bytes", c, len(filter))
		}
		for i := range c.keys {
			if !bloom.FilterPolicy(filterBits).MayContain(pebble.TableFilter, filter, benchKey(uint64(i))) {
				t.Fatalf("%+v: the filter hides key %d", c, i)
			}
		}
	}
}

func TestDamageIsLocatedInTableWithSplitIndex(t *testing.T) {
	t.Parallel()
	cfg := idleConfig(vfs.NewMem())
	cfg.partitions = 1
	s := openIdle(t, cfg)
	s.fill(entriesOf(1000, func(i int) kv.Entry {
		return kv.Entry{Key: benchKey(uint64(i)), Value: make([]byte, 4000), Version: version(1)}
	}))
	levels, err := s.engine.db.SSTables(pebble.WithProperties())
	must(t, err)
	for _, table := range levels[len(levels)-1] {
		if table.Properties.IndexPartitions < 2 {
			continue
		}
		path := s.cfg.tablePath(&table)
		(&fixture{cfg: cfg}).flip(t, path, int(table.Properties.DataSize)-10)
		found, err := s.cfg.findDamage(t.Context(), path, false)
		if err != nil || len(found.Ranges) != 1 || found.Ranges[0].First == nil {
			t.Errorf("got %+v, %v, want only the last block", found, err)
		}
		return
	}
	t.Error("no table has a split index")
}

func TestManifestStaysSmallAcrossCrashes(t *testing.T) {
	t.Parallel()
	w := &workload{rnd: rand.New(rand.NewPCG(1, 1))}
	m := newModel()
	fs := vfs.NewCrashableMem()
	for range 3 {
		s := mustOpen(t, crashConfig(fs))
		m.check(t, s)
		manifest := func() string {
			desc, err := pebble.Peek(s.cfg.path(databaseName), fs)
			must(t, err)
			return desc.ManifestFilename
		}
		for first, flushes := manifest(), 0; manifest() == first; flushes++ {
			if flushes == 1000 {
				t.Fatal("the MANIFEST is never replaced")
			}
			must(t, w.step(s, m))
			must(t, s.now.Load().engine.flushMemTables(t.Context()))
		}
		must(t, s.now.Load().engine.placement.present())
		fs = fs.CrashClone(vfs.CrashCloneCfg{})
		must(t, s.Close())
		cfg := crashConfig(fs)
		known, err := cfg.verifyDatabase()
		if err != nil || len(known.files) == 0 || !strings.HasPrefix(known.files[0].String(), "MANIFEST") {
			t.Fatalf("the verified files are %v, %v", known.files, err)
		}
	}
}

// The store is at a scale of 1 to 128: it stands for a node of 512 MiB that receives 10 GB.
func TestKeysThatArriveInOrderGetLargeTables(t *testing.T) {
	t.Parallel()
	if testing.Short() || raceEnabled {
		t.Skip("it writes thousands of tables")
	}
	cfg := small("/store", vfs.NewMem())
	cfg.memTable = 64 << 10
	cfg.partitions = 1
	cfg.noSync = true
	s := openIdle(t, cfg)
	merger := tableMerger{engine: s.engine}
	const batch = 4
	written := 0
	load := func(megabytes int) (tables int64) {
		for range megabytes {
			for range 250 / batch {
				s.apply(entriesOf(batch, func(i int) kv.Entry { return wideEntry(1e6+written+i, 4000) }))
				written += batch
			}
			awaitTrue(t, "the compactions", func() bool { return s.engine.db.Metrics().Compact.NumInProgress == 0 })
			must(t, merger.step(t.Context()))
		}
		return s.engine.db.Metrics().Total().TablesCount
	}
	first := load(40)
	second := load(40) - first
	t.Logf("the first half has added %d tables, and the second %d", first, second)
	if most := 40e6 / (cfg.memTable / 4) / 3; second > most {
		t.Errorf("want at most %d", most)
	}
}
