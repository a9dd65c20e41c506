package pebblekv

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/internal/store/drop"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/kv/pebblekv/internal/integrity"
)

func dropConfig(fs vfs.FS) config {
	cfg := idleConfig(fs)
	cfg.partitions = 4
	return cfg
}

// entriesToDrop makes each partition of dropConfig large enough. Some entries are tombstones, or have a TTL.
func entriesToDrop() []kv.Entry {
	return entriesOf(800, func(i int) kv.Entry {
		e := wideEntry(i, 2000)
		e.Version.Time = 10
		switch i % 10 {
		case 0:
			return deletionOf(e)
		case 1:
			e.Expires = testNow + 1000
		}
		return e
	})
}

func (s *idleStore) drop(partitions ...int) {
	s.t.Helper()
	must(s.t, dropper{s.Store}.DropPartitions(s.t.Context(), partitions))
}

func (s *idleStore) entriesIn(entries []kv.Entry, partitions ...int) []kv.Entry {
	return slices.DeleteFunc(slices.Clone(entries), func(e kv.Entry) bool {
		return !slices.Contains(partitions, kv.Partition(e.Key, s.cfg.partitions))
	})
}

// checkRecords compares the totals, the summaries, the expiry index and the cache with a scan, and returns the number of entries.
func (s *idleStore) checkRecords(written []kv.Entry) int {
	t := s.t
	t.Helper()
	count(t, s.Store)
	stored := map[string]kv.Version{}
	var wantIndex, index []string
	for p := range s.cfg.partitions {
		var scanned derived.Summary
		must(t, s.Scan(t.Context(), p, nil, func(e *kv.Entry) bool {
			scanned.Add(e, false)
			stored[string(e.Key)] = e.Version
			if !e.Deleted && e.Expires != 0 {
				wantIndex = append(wantIndex, string(expiryKey(e.Expires, p, e.Key)))
			}
			return true
		}))
		if kept, built := s.engine.sums.Summary(p); !built || !kept.Describes(&scanned) {
			t.Errorf("partition %d has %d entries, and its summary %d (built=%t)", p, scanned.Entries, kept.Entries, built)
		}
	}
	it, err := s.engine.db.NewIter(&pebble.IterOptions{LowerBound: expirySpan.Start, UpperBound: expirySpan.End})
	must(t, err)
	for ok := it.First(); ok; ok = it.Next() {
		index = append(index, string(it.Key()))
	}
	must(t, it.Close())
	if !slices.Equal(index, slices.Sorted(slices.Values(wantIndex))) {
		t.Errorf("the expiry index has %d records for %d entries", len(index), len(wantIndex))
	}
	for _, e := range written {
		got, err := s.Get(t.Context(), e.Key, nil)
		if want := stored[string(e.Key)]; got.Version != want || want.IsZero() != errors.Is(err, kv.ErrNotFound) {
			t.Fatalf("Get(%q) = %v, %v, want %v", e.Key, got.Version, err, want)
		}
	}
	return len(stored)
}

func TestDroppedPartitionComesBackWithOlderVersions(t *testing.T) {
	t.Parallel()
	s := openIdle(t, dropConfig(vfs.NewMem()))
	entries := entriesToDrop()
	s.fill(entries)
	kept := s.entriesIn(entries, 1, 2)
	s.drop(3, 0, 3)
	if !slices.ContainsFunc(kept, func(e kv.Entry) bool { _, cached := s.GetCachedVersion(e.Key); return cached }) {
		t.Error("the other partitions are no longer cached")
	}
	if got := s.checkRecords(entries); got != len(kept) {
		t.Errorf("%d entries are left, want %d", got, len(kept))
	}
	back := s.entriesIn(entries, 3)[:50]
	for i := range back {
		back[i].Version.Time = 1
	}
	s.apply(back)
	for range 2 {
		if got := s.checkRecords(entries); got != len(kept)+len(back) {
			t.Errorf("there are %d entries, want %d", got, len(kept)+len(back))
		}
		s = s.reopen()
		must(t, s.engine.reclaimer.compactAll(t.Context()))
	}
}

func TestDropSurvivesPowerCutAtEverySync(t *testing.T) {
	t.Parallel()
	mem := vfs.NewCrashableMem()
	var dropping atomic.Bool
	var mu sync.Mutex // guards crashes and rnd
	var crashes []*vfs.MemFS
	rnd := rand.New(rand.NewPCG(1, 2))
	s := openIdle(t, dropConfig(injectInto(mem, func(op errorfs.Op) error {
		mu.Lock()
		defer mu.Unlock()
		if dropping.Load() && isSync(op) {
			crashes = append(crashes, mem.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: len(crashes) % 3 * 50, RNG: rnd}))
		}
		return nil
	})))
	entries := entriesToDrop()
	s.fill(entries)
	dropping.Store(true)
	s.drop(1, 2)
	dropping.Store(false)
	must(t, s.Close())
	kept := len(s.entriesIn(entries, 0, 3))
	complete := 0
	for _, fs := range crashes {
		after := openIdle(t, dropConfig(fs))
		if after.checkRecords(entries) == kept {
			complete++
		}
		after.drop(1, 2)
		if got := after.checkRecords(entries); got != kept {
			t.Errorf("%d entries are left, want %d", got, kept)
		}
	}
	if complete == 0 || complete == len(crashes) {
		t.Errorf("%d of %d power cuts came after the deletion", complete, len(crashes))
	}
}

func TestDropDuringWritesKeepsRecordsExact(t *testing.T) {
	t.Parallel()
	s := openIdle(t, dropConfig(vfs.NewMem()))
	entries := entriesToDrop()
	for round := range 6 {
		s.apply(entries)
		var writers sync.WaitGroup
		for part := range slices.Chunk(entries, 200) {
			writers.Go(func() {
				for i := range 30 {
					part[i].Version.Time++
					if err := put(s.Store, part[i]); err != nil {
						t.Error(err)
					}
				}
			})
		}
		s.drop(round % s.cfg.partitions)
		writers.Wait()
		s.checkRecords(entries)
	}
	s.apply(entries) // These entries with a TTL arrive between the two steps.
	must(t, s.engine.deleteRanges([]int{1}))
	s.checkRecords(entries)
}

// unknownChanges is an observer that lists the partitions whose changes it could not follow.
type unknownChanges struct{ partitions []int }

func (*unknownChanges) Changed([]byte, kv.Version, int64, int) {}
func (*unknownChanges) Begin(int)                              {}
func (u *unknownChanges) End(partition int, committed bool) {
	if !committed {
		u.partitions = append(u.partitions, partition)
	}
}

func TestDropNotifiesObserver(t *testing.T) {
	t.Parallel()
	s := openIdle(t, dropConfig(vfs.NewMem()))
	s.apply(entriesToDrop())
	var observer unknownChanges
	s.Observe(&observer)
	must(t, drop.Empty(t.Context(), s.Store, []int{1, 3}))
	if !slices.Equal(observer.partitions, []int{1, 3}) {
		t.Errorf("the observer was told of %v", observer.partitions)
	}
}

func everyOther(partitions int) (odd []int) {
	for p := 1; p < partitions; p += 2 {
		odd = append(odd, p)
	}
	return odd
}

func TestDropReadsNoEntriesAndFreesSpace(t *testing.T) {
	t.Parallel()
	for _, restart := range []bool{false, true} {
		cfg := idleConfig(vfs.NewMem())
		cfg.partitions = 2 * reclaimParts
		cfg.memTable = 4 << 20 // Neighbors share a table.
		cfg.manualCompactions = true
		s := openIdle(t, cfg)
		entries := entriesOf(3200, func(i int) kv.Entry { return wideEntry(i, 4000) })
		full := s.fill(entries)
		before := s.blocksRead()
		must(t, drop.Empty(t.Context(), s.Store, everyOther(cfg.partitions)))
		if read := s.blocksRead() - before; read > int64(len(entries))/8 {
			t.Errorf("%d blocks were read to drop half of %d", read, len(entries))
		}
		if restart {
			s = s.reopen()
		}
		awaitTrue(t, "the compaction", func() bool {
			s.reclaim.checkDropped(t.Context())
			return !s.reclaim.isPending(partitionsDropped)
		})
		s.wantTablesAtMost(full * 55 / 100)
	}
}

func TestRequestToCompactDroppedPartitionsIsNotLost(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		dropsMore, interrupts, wantPending bool
	}{
		"undisturbed":                {},
		"drop during the compaction": {dropsMore: true, wantPending: true},
		"interrupted compaction":     {interrupts: true, wantPending: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cfg := idleConfig(vfs.NewMem())
			cfg.partitions = 2 * reclaimParts
			cfg.memTable = 4 << 20 // Neighbors share a table.
			cfg.manualCompactions = true
			s := openIdle(t, cfg)
			s.fill(entriesOf(3200, func(i int) kv.Entry { return wideEntry(i, 4000) }))
			s.reclaim.take(partitionsDropped) // Opening has made this request.
			s.drop(1)
			paused := false
			s.reclaim.pause = func(context.Context, time.Duration) bool {
				paused = true
				if c.dropsMore {
					s.drop(3)
				}
				return !c.interrupts
			}
			awaitTrue(t, "the compaction", func() bool {
				s.reclaim.checkDropped(t.Context())
				return paused
			})
			if got := s.reclaim.isPending(partitionsDropped); got != c.wantPending {
				t.Errorf("a request is pending: got %t, want %t", got, c.wantPending)
			}
		})
	}
}

func TestSalvageSkipsDroppedEntries(t *testing.T) {
	t.Parallel()
	for _, flushed := range []bool{false, true} {
		cfg := dropConfig(vfs.NewMem())
		cfg.manualCompactions = true
		s := openIdle(t, cfg)
		entries := incompressibleEntries()
		s.fill(entries)
		must(t, s.engine.deleteRanges([]int{1, 2}))
		back := s.entriesIn(entries, 2)[:5]
		s.apply(back)
		if flushed {
			must(t, s.reclaim.trimLogs(t.Context()))
			paths, err := s.tablePaths(t.Context())
			must(t, err)
			for _, path := range paths {
				if found, err := s.cfg.findDamage(t.Context(), path, false); err != nil || found.Cause != nil {
					t.Errorf("%s is taken for damaged: %v, %v", path, found.Cause, err)
				}
			}
		}
		must(t, s.Close())
		files, err := integrity.FindSalvageFiles(cfg.fs, cfg.path(databaseName), readerOptions())
		must(t, err)
		salvaged := 0
		must(t, s.cfg.salvageEntries(t.Context(), files, cfg.allPartitions(), func(batch []kv.Entry) error {
			salvaged += len(batch)
			return nil
		}))
		if want := len(s.entriesIn(entries, 0, 3)) + len(back); salvaged != want {
			t.Errorf("flushed=%t: %d entries were salvaged, want %d", flushed, salvaged, want)
		}
	}
}

// BenchmarkDrop reports how many times more CPU time a purge takes than a drop, without and with freeing the space.
func BenchmarkDrop(b *testing.B) {
	for _, c := range []struct{ keys, size int }{{400_000, 50}, {10_000, 10_000}} {
		b.Run(fmt.Sprint(c.size, "B"), func(b *testing.B) {
			var purged, dropped emptyingCost
			for b.Loop() {
				purged.measure(b, c.keys, c.size, kv.Empty)
				dropped.measure(b, c.keys, c.size, drop.Empty)
			}
			b.ReportMetric(float64(purged.call)/float64(dropped.call), "purge/drop")
			b.ReportMetric(float64(purged.freed)/float64(dropped.freed), "purge/drop-freed")
		})
	}
}

type emptyingCost struct{ call, freed time.Duration }

// measure empties every other partition of a new store.
func (c *emptyingCost) measure(b *testing.B, keys, size int, empty func(context.Context, kv.Store, []int) error) {
	check := func(err error) {
		if err != nil {
			b.Fatal(err)
		}
	}
	const partitions, batch = 32, 1000
	s, err := Open(b.TempDir(), Options{Partitions: partitions, NoSync: true})
	check(err)
	defer s.Close()
	for first := 0; first < keys; first += batch {
		check(s.Apply(b.Context(), entriesOf(batch, func(i int) kv.Entry { return wideEntry(first+i, size) }), nil))
	}
	e := s.now.Load().engine
	check(e.reclaimer.compactAll(b.Context()))
	began := cpuTime()
	check(empty(b.Context(), s, everyOther(partitions)))
	c.call += cpuTime() - began
	check(e.reclaimer.compactAll(b.Context()))
	c.freed += cpuTime() - began
}
