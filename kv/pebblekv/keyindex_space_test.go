package pebblekv

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/internal/vocab/sizing"
	"github.com/thunderdb/thunderdb/kv"
)

// resizableFS is an in-memory disk on which only tables take space, so that its usage does not depend on timing.
type resizableFS struct {
	*vfs.MemFS
	total atomic.Int64
}

func (f *resizableFS) GetDiskUsage(dir string) (vfs.DiskUsage, error) {
	dir = f.PathJoin(dir, databaseName)
	names, _ := f.List(dir) // A new store has no database yet.
	var used int64
	for _, name := range names {
		if info, err := f.Stat(f.PathJoin(dir, name)); err == nil && strings.HasSuffix(name, ".sst") {
			used += info.Size()
		}
	}
	total := f.total.Load()
	return vfs.DiskUsage{AvailBytes: uint64(max(0, total-used)), TotalBytes: uint64(total), UsedBytes: uint64(used)}, nil
}

// hashStore has random keys without values, so its key index is as large as its entries.
type hashStore struct {
	*idleStore
	disk   *resizableFS
	random *rand.ChaCha8
	data   int64 // the space of the entries
}

func newHashStore(t *testing.T, written time.Time) *hashStore {
	s := &hashStore{disk: &resizableFS{MemFS: vfs.NewMem()}, random: rand.NewChaCha8([32]byte{})}
	s.disk.total.Store(1 << 30)
	s.idleStore = openIdle(t, idleConfig(s.disk))
	s.fill(s.hashes(12_000, written))
	s.data = s.engine.keyIndexBound()
	return s
}

func (s *hashStore) hashes(count int, written time.Time) []kv.Entry {
	return entriesOf(count, func(int) kv.Entry {
		key := make([]byte, 400)
		s.random.Read(key[1:])
		return kv.Entry{Key: key, Version: kv.Version{Time: kv.Reading(written.UnixMilli()), Node: 1}}
	})
}

// restartWithout removes some derived records, and opens the store on a disk that its entries fill to a percentage.
func (s *hashStore) restartWithout(records pebble.KeyRange, percent int64) {
	must(s.t, s.engine.db.DeleteRange(records.Start, records.End, pebble.Sync))
	s.fill(nil)
	must(s.t, s.Close())
	s.disk.total.Store(s.data * 100 / percent)
	s.idleStore = openIdle(s.t, s.cfg)
}

func (s *hashStore) awaitBuild() {
	const buildPatience = 10 * time.Minute // Under the race detector, the build takes most of a minute of CPU time.
	await(s.t, buildPatience, "the build", func() error {
		if !s.engine.sums.AllBuilt(s.cfg.partitions) {
			return kv.ErrUnavailable
		}
		return nil
	})
}

// wantNoKeyIndex checks that the store takes writes, and neither uses nor keeps a key index.
func (s *hashStore) wantNoKeyIndex() {
	s.t.Helper()
	s.awaitBuild()
	added := s.hashes(300, time.Now())
	await(s.t, upkeepPatience, "space for writes", func() error { return s.Apply(s.t.Context(), added, nil) })
	if err := compareKeyIndex(s.t, s.Store, kv.Range{}); !errors.Is(err, derived.ErrNotCovered) {
		s.t.Errorf("reading the key index: got %v, want ErrNotCovered", err)
	}
	if records := countRecords(s.t, s.engine, keyIndexSpan); records > 0 {
		s.t.Errorf("the omitted key index has %d records", records)
	}
	if stored, err := s.engine.storedLineage(); err != nil || stored == s.engine.lineage {
		s.t.Errorf("the lineage is %q, %v; want one that release 0.9.0 does not trust", stored, err)
	}
}

var summariesSpan = pebble.KeyRange{Start: []byte{prefixSummaries}, End: []byte{prefixSummaries + 1}}

func TestKeyIndexIsOmittedUntilTheAdvisedSpaceIsAdded(t *testing.T) {
	t.Parallel()
	s := newHashStore(t, time.Now())
	s.restartWithout(derivedKeys, 60)
	s.wantNoKeyIndex()

	s.idleStore = s.reopen()
	if s.engine.sums.Replayed() == 0 || !s.engine.sums.AllBuilt(s.cfg.partitions) {
		t.Error("a restart on the same disk has discarded the summaries")
	}
	s.wantNoKeyIndex()

	free, capacity := s.Room()
	s.disk.total.Add(sizing.SpaceForKeyIndex(derived.OmittedKeyIndex(s.Store), free, capacity))
	s.idleStore = s.reopen()
	s.awaitBuild()
	checkKeyRecords(t, s.Store)
	if omitted := derived.OmittedKeyIndex(s.Store); omitted != 0 {
		t.Errorf("the store still reports an omitted index of %d bytes", omitted)
	}
}

func TestUnfinishedKeyIndexThatFillsTheDiskIsFreed(t *testing.T) {
	t.Parallel()
	s := newHashStore(t, time.Unix(1, 0))
	s.restartWithout(summariesSpan, 45)
	s.wantNoKeyIndex()
}

func TestRebuildGivesUpTheKeyIndexIfSpaceRunsOut(t *testing.T) {
	t.Parallel()
	s := newHashStore(t, time.Unix(1, 0))
	e := s.engine
	resetAsAfterDamage := func() {
		defer e.lockAll()()
		must(t, e.resetDerived(func() error { return e.exciseSpans(t.Context(), extent{Derived: true}) }))
	}
	s.disk.total.Store(s.data * 100 / 60)
	resetAsAfterDamage()
	s.wantNoKeyIndex()
	resetAsAfterDamage()
	s.wantNoKeyIndex()
}

func TestReadOnlyStoreDoesNotUseAnOmittedKeyIndex(t *testing.T) {
	t.Parallel()
	s := newHashStore(t, time.Unix(1, 0))
	s.restartWithout(derivedKeys, 60)
	s.awaitBuild()
	must(t, s.Close())
	s.disk.total.Store(1 << 30)
	known, err := s.cfg.verifyDatabase()
	must(t, err)
	e, err := openEngine(&s.cfg, s.room, known, true)
	must(t, err)
	defer e.close()
	if _, err := e.viewKeyIndex(); !errors.Is(err, derived.ErrNotCovered) {
		t.Errorf("got %v, want ErrNotCovered", err)
	}
}

func TestKeyIndexEstimateIsNearItsSize(t *testing.T) {
	t.Parallel()
	for name, keyOf := range map[string]func(i int, r *rand.Rand) string{
		"hashes":  func(_ int, r *rand.Rand) string { return fmt.Sprintf("seen:%x%x", r.Uint64(), r.Uint64()) },
		"folders": func(i int, _ *rand.Rand) string { return fmt.Sprintf("tenants/example/production/documents/%08d", i) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			random := rand.New(rand.NewPCG(1, 2))
			s := openIdle(t, idleConfig(vfs.NewMem()))
			s.fill(entriesOf(2*sampledKeys, func(i int) kv.Entry {
				entry := wideEntry(i, 100)
				entry.Key = []byte(keyOf(i, random))
				return entry
			}))
			size := s.engine.keyIndexBytes()
			if got := s.engine.estimateKeyIndex(); got < size || got > 4*size {
				t.Errorf("estimated %d bytes, want one to four times %d", got, size)
			}
		})
	}
}
