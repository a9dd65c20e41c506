package pebblekv

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/thunderdb/thunderdb/kv"
)

// idleStore is a store whose idle checks are run by the test, on a fake clock.
type idleStore struct {
	*Store
	t       *testing.T
	engine  *engine
	reclaim *reclaimer
	clock   time.Time
	pauses  []time.Duration
}

// clockTick is how far the clock of an idleStore advances whenever it is read.
const clockTick = time.Millisecond

// idleConfig has memtables of 1 MiB, so that a test's deletions are too few to make Pebble compact.
func idleConfig(fs vfs.FS) config {
	cfg := small("/store", fs)
	cfg.memTable = 1 << 20
	return cfg
}

func openIdle(t *testing.T, cfg config) *idleStore {
	t.Helper()
	cfg.pace.reclaimCheck = time.Hour // The reclaimer must run no checks of its own.
	s := &idleStore{Store: mustOpen(t, cfg), t: t, clock: time.Unix(0, 0)}
	t.Cleanup(func() { s.Close() })
	s.engine = s.now.Load().engine
	s.reclaim = s.engine.reclaimer
	s.reclaim.now = func() time.Time {
		s.clock = s.clock.Add(clockTick)
		return s.clock
	}
	s.reclaim.pause = func(_ context.Context, d time.Duration) bool {
		s.pauses = append(s.pauses, d)
		return true
	}
	s.reclaim.prepare()
	return s
}

func (s *idleStore) reopen() *idleStore {
	s.t.Helper()
	if err := s.Close(); err != nil {
		s.t.Fatal(err)
	}
	return openIdle(s.t, s.cfg)
}

// checkAfter advances the clock and runs one check. It returns the number of ranges that were read.
func (s *idleStore) checkAfter(d time.Duration) int {
	s.clock = s.clock.Add(d)
	s.pauses = nil
	s.reclaim.checkIdle(s.t.Context())
	return len(s.pauses)
}

func (s *idleStore) apply(entries []kv.Entry) {
	s.t.Helper()
	if err := s.Apply(s.t.Context(), entries, nil); err != nil {
		s.t.Fatal(err)
	}
}

// fill stores entries in the lowest level, and returns the size of the tables.
func (s *idleStore) fill(entries []kv.Entry) int64 {
	s.t.Helper()
	s.apply(entries)
	if err := s.engine.reclaimer.compactAll(s.t.Context()); err != nil {
		s.t.Fatal(err)
	}
	return s.engine.tableBytes()
}

func (s *idleStore) delete(entries []kv.Entry) {
	s.t.Helper()
	s.apply(entriesOf(len(entries), func(i int) kv.Entry { return deletionOf(entries[i]) }))
}

func (s *idleStore) purge(entries []kv.Entry) {
	s.t.Helper()
	var refs []kv.Ref
	for _, e := range entries {
		refs = append(refs, kv.Ref{Key: e.Key, Version: e.Version})
	}
	if err := s.Purge(s.t.Context(), refs, nil); err != nil {
		s.t.Fatal(err)
	}
}

func (s *idleStore) wantTablesAtMost(want int64) {
	s.t.Helper()
	if got := s.engine.tableBytes(); got > want {
		s.t.Errorf("the tables have %d bytes, want at most %d", got, want)
	}
}

// lowestTables returns the numbers of the tables in the lowest level that begin at or after a key.
func (s *idleStore) lowestTables(from []byte) (numbers []uint64) {
	s.t.Helper()
	levels, err := s.engine.db.SSTables()
	if err != nil {
		s.t.Fatal(err)
	}
	for _, table := range levels[len(levels)-1] {
		hasEntries := table.Smallest.UserKey[0] < prefixDerived // The key index has the garbage of all partitions.
		if hasEntries && string(table.Smallest.UserKey) >= string(from) {
			numbers = append(numbers, uint64(table.FileNum))
		}
	}
	return numbers
}

func entriesOf(count int, entry func(int) kv.Entry) []kv.Entry {
	entries := make([]kv.Entry, count)
	for i := range entries {
		entries[i] = entry(i)
	}
	return entries
}

func incompressibleEntries() []kv.Entry {
	return entriesOf(400, func(i int) kv.Entry { return wideEntry(i, 10_000) })
}

// compressibleEntry returns an entry that takes about a fifth of its size on disk.
func compressibleEntry(i int) kv.Entry {
	e := wideEntry(i, 10_000)
	clear(e.Value[1500:])
	return e
}

func TestIdleStoreFreesSpace(t *testing.T) {
	t.Parallel()
	expiring := func(i int) kv.Entry {
		e := wideEntry(i, 10_000)
		e.Expires = 1
		return e
	}
	expire := func(s *idleStore, entries []kv.Entry) {
		if _, err := s.Expire(s.t.Context(), 2, len(entries)); err != nil {
			s.t.Fatal(err)
		}
	}
	tombstone := func(i int) kv.Entry { return deletionOf(kv.Entry{Key: benchKey(uint64(i))}) }
	for name, c := range map[string]struct {
		entries []kv.Entry
		remove  func(*idleStore, []kv.Entry)
	}{
		"deleted":           {incompressibleEntries(), (*idleStore).delete},
		"purged":            {incompressibleEntries(), (*idleStore).purge},
		"expired":           {entriesOf(400, expiring), expire},
		"compressible":      {entriesOf(800, compressibleEntry), (*idleStore).delete},
		"purged tombstones": {entriesOf(8000, tombstone), (*idleStore).purge},
	} {
		for _, restart := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s/restart=%v", name, restart), func(t *testing.T) {
				t.Parallel()
				cfg := idleConfig(vfs.NewMem())
				cfg.manualCompactions = true // Pebble could free just enough to make the rest not worth a pass.
				s := openIdle(t, cfg)
				full := s.fill(c.entries)
				c.remove(s, c.entries)
				if restart {
					s = s.reopen()
				}
				s.checkAfter(time.Hour)
				s.wantTablesAtMost(full / 10)
				if read := s.checkAfter(time.Hour); read > 0 {
					t.Errorf("the next check read %d ranges", read)
				}
			})
		}
	}
}

// The remaining values are larger than the tables, so the sizes do not reveal the garbage.
func TestSampleFindsGarbageAfterRestart(t *testing.T) {
	t.Parallel()
	// The reserve of this disk makes each table a step.
	cfg := idleConfig(&fixedSizeFS{FS: vfs.NewMem(), total: 16 << 20})
	entries := entriesOf(2500, compressibleEntry)
	s := openIdle(t, cfg)
	s.fill(entries)
	s.apply(entriesOf(400, func(i int) kv.Entry { return wideEntry(10_000+i, 8) }))
	s = s.reopen()
	plan, err := s.reclaim.plan(t.Context())
	if err != nil || len(plan.steps) <= sampleSteps {
		t.Fatalf("the store has %d steps, which is too few for a sample: %v", len(plan.steps), err)
	}
	if read := s.checkAfter(time.Hour); read == 0 || read > sampleSteps {
		t.Errorf("without garbage, %d ranges were read, want 1 to %d", read, sampleSteps)
	}
	full := s.engine.tableBytes()
	s.delete(entries[:len(entries)/2])
	s = s.reopen()
	s.checkAfter(time.Hour)
	s.wantTablesAtMost(full * 65 / 100)
}

// fixedSizeFS reports an empty disk of a given size.
type fixedSizeFS struct {
	vfs.FS
	total uint64
}

func (f *fixedSizeFS) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{AvailBytes: f.total, TotalBytes: f.total}, nil
}

func TestIdlePassKeepsRangesWithLittleGarbage(t *testing.T) {
	t.Parallel()
	s := openIdle(t, idleConfig(vfs.NewMem()))
	entries := incompressibleEntries()
	full := s.fill(entries)
	s.purge(slices.DeleteFunc(entries, func(e kv.Entry) bool {
		return kv.Partition(e.Key, s.cfg.partitions) >= s.cfg.partitions/2
	}))
	s.apply(entriesOf(400, func(i int) kv.Entry { return wideEntry(10_000+i, 8) }))
	secondHalf := s.cfg.partStart(reclaimParts / 2)
	before := s.lowestTables(secondHalf)
	s.checkAfter(time.Hour)
	s.wantTablesAtMost(full * 65 / 100)
	if after := s.lowestTables(secondHalf); len(before) == 0 || !slices.Equal(before, after) {
		t.Errorf("the tables without garbage were %v and are %v", before, after)
	}
}

func TestOverwritesStartNoPass(t *testing.T) {
	t.Parallel()
	s := openIdle(t, idleConfig(vfs.NewMem()))
	entries := incompressibleEntries()
	s.fill(entries)
	for range 3 {
		for i := range entries {
			entries[i].Version.Time++
		}
		s.apply(entries)
		if read := s.checkAfter(time.Hour); read > 0 {
			t.Fatalf("%d ranges were read", read)
		}
	}
}

func TestPassRunsOnlyUnderLightLoad(t *testing.T) {
	t.Parallel()
	s := openIdle(t, idleConfig(vfs.NewMem()))
	entries := incompressibleEntries()
	full := s.fill(entries)
	s.delete(entries)
	hot := wideEntry(10_000, 4000)
	write := func(times int) {
		for range times {
			hot.Version.Time++
			s.apply([]kv.Entry{hot})
		}
	}
	if read := s.checkAfter(time.Second); read > 0 {
		t.Fatalf("a busy store read %d ranges", read)
	}

	pause := s.reclaim.pause
	s.reclaim.pause = func(ctx context.Context, d time.Duration) bool {
		write(100)
		s.clock = s.clock.Add(time.Second)
		return pause(ctx, d)
	}
	if read := s.checkAfter(time.Second); read != 1 {
		t.Fatalf("a store that became busy after the first range read %d", read)
	}

	s.reclaim.pause = pause
	write(20)
	s.checkAfter(time.Second)
	s.wantTablesAtMost(full / 10)
	if slices.ContainsFunc(s.pauses, func(d time.Duration) bool { return d != clockTick }) {
		t.Errorf("steps of %v were followed by pauses of %v", clockTick, s.pauses)
	}
}

// The ranges of the first half have no garbage, so a pass that started over would read them forever.
func TestInterruptedPassResumes(t *testing.T) {
	t.Parallel()
	s := openIdle(t, idleConfig(vfs.NewMem()))
	entries := incompressibleEntries()
	full := s.fill(entries)
	s.delete(slices.DeleteFunc(entries, func(e kv.Entry) bool {
		return kv.Partition(e.Key, s.cfg.partitions) < s.cfg.partitions/2
	}))
	s.apply(entriesOf(400, func(i int) kv.Entry { return wideEntry(10_000+i, 8) }))
	s.reclaim.pause = func(context.Context, time.Duration) bool { return false }
	for range 4 * reclaimParts {
		s.checkAfter(time.Hour)
	}
	s.wantTablesAtMost(full * 65 / 100)
}

func TestFailedPassContinuesAndBacksOff(t *testing.T) {
	t.Parallel()
	var unreadable atomic.Pointer[string]
	fs := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		name := unreadable.Load()
		if name != nil && op.Kind == errorfs.OpFileReadAt && strings.HasSuffix(op.Path, *name) {
			return &os.PathError{Op: "read", Path: op.Path, Err: syscall.ENOMEM} // The store would cut out damage.
		}
		return nil
	}))
	cfg := idleConfig(fs)
	cfg.cache = 1
	s := openIdle(t, cfg)
	entries := incompressibleEntries()
	full := s.fill(entries)
	s.delete(entries)
	name := fmt.Sprintf("%06d.sst", s.lowestTables(s.cfg.partStart(1))[0])
	unreadable.Store(&name)
	s.checkAfter(time.Hour)
	s.wantTablesAtMost(full / 4)

	retries := 0
	for range time.Hour / usualPace.reclaimCheck {
		if s.checkAfter(usualPace.reclaimCheck) > 0 {
			retries++
		}
	}
	if retries < 2 || retries > 8 {
		t.Errorf("the pass was repeated %d times in an hour, want 2 to 8", retries)
	}

	unreadable.Store(nil)
	s.checkAfter(2 * lastReclaimRetry)
	s.wantTablesAtMost(full / 50)
}

func TestPauseEndsOnCloseOrFullDisk(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := newReclaimer(&engine{config: new(config), stopping: t.Context()})
		began := time.Now()
		if !r.pause(t.Context(), time.Minute) || time.Since(began) != time.Minute {
			t.Errorf("a pause of a minute took %v", time.Since(began))
		}
		closed, cancel := context.WithCancel(t.Context())
		cancel()
		if r.pause(closed, time.Minute) {
			t.Error("the pause continued after Close")
		}
		r.request(diskFull)
		if r.pause(t.Context(), time.Minute) || !r.isPending(diskFull) {
			t.Error("the pause ignored or consumed the signal of a full disk")
		}
	})
}

func TestReclaimerFreesSpaceInTheBackground(t *testing.T) {
	t.Parallel()
	cfg := idleConfig(vfs.NewMem())
	cfg.pace.reclaimCheck = time.Millisecond
	s := &idleStore{Store: mustOpen(t, cfg), t: t} // Unlike openIdle, this leaves the checks to the reclaimer.
	defer s.Close()
	s.engine = s.now.Load().engine
	entries := incompressibleEntries()
	full := s.fill(entries)
	s.delete(entries)
	await(t, time.Minute, "the tables to shrink", func() error {
		if s.engine.tableBytes() > full/10 {
			return kv.ErrFull
		}
		return nil
	})
}
