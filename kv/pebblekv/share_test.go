package pebblekv

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/thunderdb/thunderdb/kv"
)

const testShares = 4

// sharingConfig is crashConfig for a store that always has idle CPUs for testShares shares.
func sharingConfig(fs vfs.FS) config {
	cfg := crashConfig(fs)
	cfg.cpus = &cpus{count: 2 * testShares, sharers: testShares - 1, idle: func() int { return testShares }}
	return cfg
}

// meeting is an observer that holds each writer in its first partition until count of them are there.
type meeting struct {
	count   int64
	arrived atomic.Int64
	full    chan struct{}
}

func meet(s *Store, count int64) {
	s.Observe(&meeting{count: count, full: make(chan struct{})})
}

func (m *meeting) Begin(int) {
	if m.arrived.Add(1) == m.count {
		close(m.full)
	}
	<-m.full
}

func (*meeting) Changed([]byte, kv.Version, int64, int) {}
func (*meeting) End(int, bool)                          {}

func isLogSync(op errorfs.Op) bool { return isSync(op) && strings.HasSuffix(op.Path, ".log") }

func TestSharesRunConcurrentlyAndSyncOnce(t *testing.T) {
	t.Parallel()
	var syncs atomic.Int64
	cfg := sharingConfig(errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if isLogSync(op) {
			syncs.Add(1)
		}
		return nil
	})))
	cfg.partitions = 64
	cfg.memTable = defaultMemTable
	s := mustOpen(t, cfg)
	defer s.Close()
	meet(s, testShares)
	m := newModel()
	fewest := int64(testShares)
	for round := range 3 { // A checkpoint may also sync the log.
		entries := wideEntries(3*bulkKeys, 10)[round*bulkKeys:][:bulkKeys]
		before := syncs.Load()
		must(t, s.Apply(t.Context(), entries, nil))
		fewest = min(fewest, syncs.Load()-before)
		m.acknowledged(entries)
	}
	if fewest != 1 {
		t.Errorf("a call has synced the log %d times, want once", fewest)
	}
	if s.now.Load().engine.cached.rows.rows.Load() != nil {
		t.Error("the shares of a bulk write have used the row cache")
	}
	m.check(t, s)
}

func TestLargeWritesToDifferentPartitionsOverlap(t *testing.T) {
	t.Parallel()
	cfg := crashConfig(vfs.NewMem())
	cfg.cpus = cpusFor(fewCPUs, cfg.memTable)
	s := mustOpen(t, cfg)
	defer s.Close()
	meet(s, int64(cfg.partitions))
	var writing sync.WaitGroup
	for p := range cfg.partitions {
		entries := slices.DeleteFunc(wideEntries(1000, 10), func(e kv.Entry) bool { return kv.Partition(e.Key, cfg.partitions) != p })
		writing.Go(func() {
			if err := s.Apply(t.Context(), entries, nil); err != nil {
				t.Error(err)
			}
		})
	}
	writing.Wait()
}

func TestSharersAreLimitedByIdleCPUsAndMemory(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		count, idle int
		memTable    int64
		want        []int // for successive writers that each want six
	}{
		"two CPUs":        {2, 1, 32 << 20, []int{0}},
		"eight CPUs":      {8, 7, 32 << 20, []int{6, 1, 0}},
		"busy CPUs":       {8, 2, 32 << 20, []int{2, 2, 2, 1}},
		"small container": {64, 63, 4 << 20, []int{4, 0}},
	} {
		cfg := crashConfig(vfs.NewMem())
		cfg.cpus = cpusFor(test.count, test.memTable)
		cfg.cpus.idle = func() int { return test.idle }
		s := mustOpen(t, cfg)
		var got []int
		for range test.want {
			got = append(got, s.now.Load().engine.enlistSharers(6))
		}
		if !slices.Equal(got, test.want) {
			t.Errorf("%s: the writers get %v goroutines, want %v", name, got, test.want)
		}
		must(t, s.Close())
	}
}

func TestCompactionsAreLimitedByCPUsMemoryAndDisk(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		count           int
		memTable, spare int64
		slowDisk        bool
		want            int
	}{
		"two CPUs":        {2, 32 << 20, 1 << 40, false, 2},
		"sixteen CPUs":    {16, 32 << 20, 1 << 40, false, 4},
		"small container": {64, 4 << 20, 1 << 40, false, 2},
		"nearly full":     {64, 32 << 20, maxReserve - 1, false, 2},
		"some space":      {64, 32 << 20, maxReserve, false, 3},
		"slow disk":       {64, 32 << 20, 1 << 40, true, 2},
	} {
		e := &engine{config: &config{cpus: &cpus{count: test.count}, memTable: test.memTable}, room: new(room)}
		e.room.spare.Store(test.spare)
		if test.slowDisk {
			e.waits.score.Store(maxScore)
		}
		if lower, upper := e.compactionRange(); lower != 1 || upper != test.want {
			t.Errorf("%s: %d to %d compactions, want 1 to %d", name, lower, upper, test.want)
		}
	}
}

func TestPowerCutsDuringSharedWritesKeepTheStoreConsistent(t *testing.T) {
	t.Parallel()
	for seed := range uint64(4) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			w := &workload{rnd: rand.New(rand.NewPCG(seed, 1)), large: true}
			m := newModel()
			fs := vfs.NewCrashableMem()
			for range 4 {
				fs = cutPowerDuringAWrite(t, fs, w, m)
			}
		})
	}
}

// cutPowerDuringAWrite checks the store on fs, and returns what remains of fs if the power fails just before a write is synced.
func cutPowerDuringAWrite(t *testing.T, fs *vfs.MemFS, w *workload, m *model) *vfs.MemFS {
	var armed atomic.Bool
	remains := make(chan *vfs.MemFS, 1)
	cut := vfs.CrashCloneCfg{UnsyncedDataPercent: 50 + 50*w.rnd.IntN(2), RNG: rand.New(rand.NewPCG(w.rnd.Uint64(), 1))}
	s := openWaiting(t, sharingConfig(errorfs.Wrap(fs, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if isLogSync(op) && armed.CompareAndSwap(true, false) {
			remains <- fs.CrashClone(cut)
		}
		return nil
	}))))
	defer s.Close()
	m.check(t, s)
	acknowledged := w.batch()
	must(t, s.Apply(t.Context(), acknowledged, nil))
	m.acknowledged(acknowledged)
	interrupted := w.batch()
	armed.Store(true)
	must(t, s.Apply(t.Context(), interrupted, nil))
	m.offered(interrupted)
	return <-remains
}

func TestFailedSyncFailsAllShares(t *testing.T) {
	t.Parallel()
	var failing atomic.Bool
	s := mustOpen(t, sharingConfig(errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if failing.Load() && isSync(op) {
			return &os.PathError{Op: "sync", Path: op.Path, Err: syscall.EIO}
		}
		return nil
	}))))
	defer s.Close()
	entries := wideEntries(testShares*leastShare, 10)
	done := make([]kv.Applied, len(entries))
	failing.Store(true)
	err := s.Apply(t.Context(), entries, done)
	failing.Store(false)
	if !errors.Is(err, kv.ErrUnavailable) || slices.ContainsFunc(done, func(a kv.Applied) bool { return a != kv.Applied{} }) {
		t.Errorf("Apply = %v, want ErrUnavailable and no results", err)
	}
	m := newModel()
	m.offered(entries)
	waitWorking(t, s, m)
	m.check(t, s)
}

func TestFullDiskInOneShareDoesNotHideCorruptionInAnother(t *testing.T) {
	t.Parallel()
	fs := &fixedFS{MemFS: vfs.NewMem()}
	fs.free.Store(8 << 20)
	s := mustOpen(t, sharingConfig(fs))
	defer s.Close()
	entries := wideEntries(testShares*leastShare, 10)
	last := s.cfg.partitions - 1
	bad := entries[slices.IndexFunc(entries, func(e kv.Entry) bool { return kv.Partition(e.Key, s.cfg.partitions) == last })]
	must(t, s.now.Load().engine.db.Set(appendEntryKey(nil, last, bad.Key), []byte("too short"), pebble.Sync))
	fs.free.Store(0)
	s.room.measure()
	if err := s.Apply(context.Background(), entries, nil); !errors.Is(err, kv.ErrCorrupt) {
		t.Errorf("Apply = %v, want ErrCorrupt", err)
	}
}
