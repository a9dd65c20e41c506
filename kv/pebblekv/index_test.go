package pebblekv

import (
	"errors"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/kv"
)

var changeKeys = pebble.KeyRange{Start: []byte{prefixChanges}, End: []byte{prefixChanges + 1}}

// indexedStore is a store whose test chooses the times of versions.
type indexedStore struct {
	*Store
	t     testing.TB
	e     *engine
	start time.Time
}

func openIndexed(t testing.TB, cfg config) indexedStore {
	s := mustOpen(t, cfg)
	t.Cleanup(func() { _ = s.Close() })
	return indexedStore{Store: s, t: t, e: s.now.Load().engine, start: time.UnixMilli(roundDown(time.Now().UnixMilli(), longestPeriod))}
}

func (s indexedStore) reading(at time.Duration) uint64 {
	return kv.Reading(s.start.Add(at).UnixMilli())
}

// write writes count keys from the number first on. A size of 0 deletes them.
func (s indexedStore) write(at time.Duration, first, count, size int) {
	entries := make([]kv.Entry, count)
	for i := range entries {
		entries[i] = benchEntry(uint64(first+i), size)
		entries[i].Version.Time = s.reading(at)
		entries[i].Deleted = size == 0
	}
	if err := s.Apply(s.t.Context(), entries, nil); err != nil {
		s.t.Fatal(err)
	}
}

const notCovered = -1

// wantChanges checks the number of changes in all partitions, which may be notCovered.
func (s indexedStore) wantChanges(since time.Duration, want int) {
	s.t.Helper()
	got := 0
	for p := 0; p < s.cfg.partitions && got != notCovered; p++ {
		err := derived.IndexOf(s.Store).ScanSince(s.t.Context(), p, nil, nil, s.reading(since), counting(&got))
		if errors.Is(err, derived.ErrNotCovered) {
			got = notCovered
		} else if err != nil {
			s.t.Fatal(err)
		}
	}
	if got != want {
		s.t.Fatalf("%d changes since %v, want %d", got, since, want)
	}
}

func (s indexedStore) wantTombstones(want int) {
	s.t.Helper()
	got := 0
	for p := range s.cfg.partitions {
		if _, err := derived.IndexOf(s.Store).ScanTombstones(s.t.Context(), p, nil, math.MaxInt64, counting(&got)); err != nil {
			s.t.Fatal(err)
		}
	}
	if got != want {
		s.t.Fatalf("%d tombstones, want %d", got, want)
	}
}

func (s indexedStore) walk() {
	for p := range s.cfg.partitions {
		if err := s.Scan(s.t.Context(), p, nil, counting(new(int))); err != nil {
			s.t.Fatal(err)
		}
	}
}

// blocksUsed returns how many blocks of tables are accessed during a call.
func (s indexedStore) blocksUsed(call func()) int64 {
	before := s.e.db.Metrics().BlockCache
	call()
	after := s.e.db.Metrics().BlockCache
	return after.Hits + after.Misses - before.Hits - before.Misses
}

func counting(count *int) func(*kv.Entry) bool {
	return func(*kv.Entry) bool {
		*count++
		return true
	}
}

func fillPeriods(e *engine) {
	for _, p := range e.periods.current.Load().periods {
		p.written.Store(periodBytes * maxPeriods)
	}
}

func buildIndex(t *testing.T, s *Store) {
	t.Helper()
	for p := range s.cfg.partitions {
		must(t, summaries{s}.Build(t.Context(), p))
	}
}

func countRecords(t *testing.T, e *engine, keys pebble.KeyRange) (count int) {
	t.Helper()
	it, err := e.db.NewIter(&pebble.IterOptions{LowerBound: keys.Start, UpperBound: keys.End})
	must(t, err)
	for ok := it.First(); ok; ok = it.Next() {
		count++
	}
	must(t, it.Close())
	return count
}

func TestIndexReadsFollowTheNumberOfChanges(t *testing.T) {
	t.Parallel()
	cfg := crashConfig(vfs.NewMem())
	cfg.manualCompactions = true
	cfg.memTable = defaultMemTable
	s := openIndexed(t, cfg)
	s.write(0, 0, 30_000, 200)
	s.write(time.Second, 0, 10, 0)
	must(t, s.e.reclaimer.compactAll(t.Context()))
	walk := s.blocksUsed(s.walk)
	if used := s.blocksUsed(func() { s.wantChanges(time.Second, 10) }); used > walk/10 {
		t.Errorf("ten changes after a load take %d blocks, and a scan %d", used, walk)
	}
	if used := s.blocksUsed(func() { s.wantTombstones(10) }); used > walk/10 {
		t.Errorf("ten tombstones take %d blocks, and a scan %d", used, walk)
	}
	if used := s.blocksUsed(func() { s.wantChanges(0, 30_000) }); used > 2*walk {
		t.Errorf("all changes take %d blocks, and a scan %d", used, walk)
	}
}

func TestIndexKeepsItsReach(t *testing.T) {
	t.Parallel()
	s := openIndexed(t, crashConfig(vfs.NewMem()))
	for hour := range 10 {
		s.write(time.Duration(hour)*time.Hour, hour, 1, 8)
	}
	derived.IndexOf(s.Store).SetReach(6 * time.Hour)
	must(t, s.e.trimIndex(t.Context(), s.start.Add(9*time.Hour)))
	s.write(time.Hour, 100, 1, 8)
	s.wantChanges(3*time.Hour, 7)
	s.wantChanges(2*time.Hour, notCovered)
	if got := countRecords(t, s.e, changeKeys); got != 7 {
		t.Errorf("%d records are left, want 7", got)
	}
}

func TestWrongClocksDoNotDisableTheIndex(t *testing.T) {
	t.Parallel()
	const year = 365 * 24 * time.Hour
	s := openIndexed(t, crashConfig(vfs.NewMem()))
	s.write(0, 0, 1, 8)
	s.write(2*year, 1, 1, 8)
	must(t, s.e.trimIndex(t.Context(), s.start.Add(year)))
	s.write(time.Minute, 2, 1, 8)
	must(t, s.e.trimIndex(t.Context(), s.start))
	s.write(time.Hour, 3, 1, 8)
	s.wantChanges(time.Minute, notCovered)
	s.wantChanges(time.Hour, 2)
}

func TestOverwritesDoNotGrowTheIndex(t *testing.T) {
	t.Parallel()
	s := openIndexed(t, crashConfig(vfs.NewMem()))
	for round := range 40 {
		at := time.Duration(round) * time.Second
		s.write(at, 0, 500, 8)
		fillPeriods(s.e)
		must(t, s.e.db.Flush())
		must(t, s.e.trimIndex(t.Context(), s.start.Add(at)))
		s.wantChanges(at, 500)
	}
	size, err := s.e.db.EstimateDiskUsage(changeKeys.Start, changeKeys.End)
	if err != nil || int64(size) > s.cfg.memTable {
		t.Errorf("the index takes %d bytes: %v", size, err)
	}
}

func TestNumberOfPeriodsIsBounded(t *testing.T) {
	t.Parallel()
	s := openIndexed(t, crashConfig(vfs.NewMem()))
	const writes = maxPeriods + 10
	for n := 1; n <= writes; n++ {
		s.write(time.Duration(n)*time.Hour, n, 1, 8)
	}
	s.write(0, 0, 1, 8)
	s.wantChanges(0, notCovered)
	s.wantChanges(time.Hour, writes)
	if got := len(s.e.periods.current.Load().periods); got != maxPeriods {
		t.Errorf("%d periods, want %d", got, maxPeriods)
	}
}

func TestFullDiskDropsChangesButFindsTombstones(t *testing.T) {
	t.Parallel()
	disk := newSizedFS(vfs.NewMem())
	cfg := crashConfig(disk)
	cfg.manualCompactions = true // An automatic one can overtake the trimming, and then frees the space only later.
	s := openIndexed(t, cfg)
	s.write(0, 0, 5000, 200)
	must(t, s.e.db.Flush())
	disk.free.Store(maxReserve / 2)
	must(t, s.e.trimIndex(t.Context(), s.start))
	if size, err := s.e.db.EstimateDiskUsage(changeKeys.Start, changeKeys.End); err != nil || size > 16<<10 {
		t.Errorf("the index still takes %d bytes: %v", size, err)
	}
	s.write(time.Second, 0, 100, 0)
	s.wantChanges(time.Second, notCovered)
	s.wantTombstones(100)
	disk.free.Store(sizedTotal)
	must(t, s.e.trimIndex(t.Context(), s.start.Add(time.Minute)))
	s.write(time.Minute, 0, 3, 8)
	s.wantChanges(time.Minute, 3)
}

func TestBackfillDoesNotHideANewerWrite(t *testing.T) {
	t.Parallel()
	s := openIndexed(t, crashConfig(vfs.NewMem()))
	s.write(0, 0, 1, 0)
	old, err := s.Get(t.Context(), benchKey(0), nil)
	must(t, err)
	var b backfill
	b.add(&old)
	s.write(time.Second, 0, 1, 8)
	must(t, b.commit(s.e))
	s.wantChanges(time.Second, 1)
	s.wantTombstones(0)
}

func TestChangesAreFoundWhileTheyAreOverwritten(t *testing.T) {
	t.Parallel()
	s := openIndexed(t, crashConfig(vfs.NewMem()))
	s.write(0, 0, 100, 8)
	found := 0
	for p := range s.cfg.partitions {
		must(t, derived.IndexOf(s.Store).ScanSince(t.Context(), p, nil, nil, s.reading(time.Duration(found)*time.Hour), func(*kv.Entry) bool {
			found++
			at := time.Duration(found) * time.Hour
			s.write(at, 0, 100, 8)
			return true
		}))
	}
	if found != 100 {
		t.Errorf("%d changes, want 100", found)
	}
}

func TestDamagedIndexCostsNoEntries(t *testing.T) {
	t.Parallel()
	d := &fixture{cfg: crashConfig(vfs.NewMem())}
	d.cfg.manualCompactions = true
	d.cfg.cache = 1
	s := openIndexed(t, d.cfg)
	s.write(0, 0, 6000, 8)
	s.write(time.Millisecond, 0, 10, 0)
	must(t, s.e.reclaimer.compactAll(t.Context()))
	tables, err := s.e.tables()
	must(t, err)
	table := &tables[slices.IndexFunc(tables, func(t pebble.SSTableInfo) bool { return t.Smallest.UserKey[0] == prefixChanges })]
	d.flip(t, s.e.tablePath(table), 100)
	s.wantChanges(time.Millisecond, notCovered)
	awaitContained(t, s.Store)
	if closed := s.cfg.gate.Closed(); len(closed) > 0 {
		t.Fatalf("partitions %v are closed", closed)
	}
	buildIndex(t, s.Store)
	s.wantChanges(0, 6000)
	s.wantChanges(time.Millisecond, 10)
	s.wantTombstones(10)
}

// BenchmarkChanges reads changes right after a load of a million keys.
func BenchmarkChanges(b *testing.B) {
	cfg, err := Options{NoSync: true}.config(b.TempDir())
	if err != nil {
		b.Fatal(err)
	}
	cfg.pace.reclaimCheck = time.Hour
	s := openIndexed(b, cfg)
	const batches, batchKeys, pause = 1000, 1000, 10 * time.Millisecond
	for n := range batches {
		s.write(time.Duration(n)*pause, n*batchKeys, batchKeys, 36)
	}
	rest(s.e.db)
	for name, read := range map[string]func(){
		"scan":       s.walk,
		"all":        func() { s.wantChanges(0, batches*batchKeys) },
		"tenth":      func() { s.wantChanges(batches*9/10*pause, batches/10*batchKeys) },
		"thousand":   func() { s.wantChanges((batches-1)*pause, batchKeys) },
		"tombstones": func() { s.wantTombstones(0) },
	} {
		b.Run(name, func(b *testing.B) {
			began := cpuTime()
			for b.Loop() {
				read()
			}
			b.ReportMetric(float64((cpuTime()-began).Milliseconds())/float64(b.N), "cpu-ms/op")
		})
	}
}
