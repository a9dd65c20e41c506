package pebblekv

import (
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/kv/kvtest"
)

// small returns a config that makes stores cheap to open.
func small(dir string, fs vfs.FS) config {
	cfg, err := Options{FS: fs, CacheBytes: 1 << 20}.config(dir)
	if err != nil {
		panic(err)
	}
	cfg.memTable, cfg.stripes = 256<<10, 1<<8
	cfg.pace = pace{time.Millisecond, 4 * time.Millisecond, time.Millisecond, time.Millisecond, 50 * time.Millisecond, time.Hour, time.Hour, time.Hour, 0, time.Hour}
	return cfg
}

func mustOpen(t testing.TB, cfg config) *Store {
	t.Helper()
	s, err := open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// fewPartitions speeds up tests that do not need the default number, because the suite scans every partition
// repeatedly.
const fewPartitions = 61

// conformance returns the suite's settings, and a function that opens stores with the given config and number of
// partitions.
func conformance(partitions int, config func(t *testing.T) config) (kvtest.Config, kvtest.Open) {
	return kvtest.Config{
			Slow: true, Partitions: partitions,
			Reopen: func(t *testing.T, store kv.Store) kv.Store {
				cfg := store.(*Store).cfg
				if err := store.Close(); err != nil {
					t.Fatal(err)
				}
				return mustOpen(t, cfg)
			},
		}, func(t *testing.T) kv.Store {
			cfg := config(t)
			cfg.partitions = partitions
			return mustOpen(t, cfg)
		}
}

func skipRepeatedSuite(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("TestStoreConformsOnDisk runs the same suite")
	}
}

func TestStoreConformsInMemory(t *testing.T) {
	skipRepeatedSuite(t)
	t.Parallel()
	suite, open := conformance(fewPartitions, func(*testing.T) config {
		return small("/store", vfs.NewMem())
	})
	if !raceEnabled { // filling a store takes longer than the rest of the suite
		suite.OpenFull = func(t *testing.T) kv.Store {
			cfg := small("/store", &limitedFS{MemFS: vfs.NewMem(), total: 8 << 20})
			cfg.partitions = fewPartitions
			return mustOpen(t, cfg)
		}
	}
	suite.Run(t, open)
}

func TestConformanceWithAStrainedCache(t *testing.T) {
	skipRepeatedSuite(t)
	t.Parallel()
	for name, strain := range map[string]func(*config){
		"no memory":              func(cfg *config) { cfg.cache = 1 },
		"one page":               func(cfg *config) { cfg.cache = 32 << 10 },
		"all keys have one hash": func(cfg *config) { cfg.headHashMask = 0 },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			suite, open := conformance(fewPartitions, func(*testing.T) config {
				cfg := small("/store", vfs.NewMem())
				strain(&cfg)
				return cfg
			})
			suite.Run(t, open)
		})
	}
}

func TestStoreConformsOnDisk(t *testing.T) {
	t.Parallel()
	partitions := kv.DefaultPartitions
	if raceEnabled {
		partitions = fewPartitions
	}
	suite, open := conformance(partitions, func(t *testing.T) config {
		cfg := small(t.TempDir(), vfs.Default)
		cfg.noSync = true
		return cfg
	})
	suite.Run(t, open)
}

// limitedFS is an in-memory file system of a fixed size. A store that has filled it stays full, because
// freed space is reported only up to the size of the reserve. Within the reserve, the temporary files of a
// compaction take space only while they exist.
type limitedFS struct {
	*vfs.MemFS
	total int64

	mu   sync.Mutex // guards peak
	peak int64      // the highest usage so far
}

func (f *limitedFS) GetDiskUsage(dir string) (vfs.DiskUsage, error) {
	used := int64(0)
	for _, sub := range []string{dir, f.PathJoin(dir, databaseName)} {
		names, _ := f.List(sub) // A missing directory uses no space.
		for _, name := range names {
			if info, err := f.Stat(f.PathJoin(sub, name)); err == nil {
				used += info.Size()
			}
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.peak = max(f.peak, used)
	usable := f.total - reserve(vfs.DiskUsage{TotalBytes: uint64(f.total)})
	used = max(used, min(f.peak, usable))
	free := uint64(max(0, f.total-used))
	return vfs.DiskUsage{AvailBytes: free, TotalBytes: uint64(f.total), UsedBytes: uint64(used)}, nil
}
