package pebblekv

import (
	"cmp"
	"fmt"
	"math"
	"path/filepath"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/base/task"
	"github.com/thunderdb/thunderdb/internal/vocab/damage"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/kv/pebblekv/internal/directlog"
)

// Options configures a [Store]. The zero value is ready to use.
type Options struct {
	// Partitions is the number of partitions, which must match the ring's. 0 means [kv.DefaultPartitions]. It
	// is fixed when the store is created, and Open rejects a different number later.
	Partitions int
	// NoSync lets Apply return without waiting for the disk. A crash of the process or the machine can then
	// lose acknowledged writes. Only the most recent writes are lost, and a call is lost as a whole unless it
	// was large enough to be split into several batches, which takes at least 96 entries or 2 MiB.
	NoSync bool
	// CacheBytes is the memory for caching recently used entries and SSTable blocks. 0 means 64 MiB.
	CacheBytes int64
	// MemTableBytes is the size of a memtable, which buffers writes until they are flushed to an SSTable. 0
	// means 8 MiB. In addition to the cache, the store uses up to about eight times this much memory for
	// unflushed writes and Bloom filters.
	MemTableBytes int64
	// OpenTables limits the number of SSTable files that are kept open. 0 means 1,000. There is about one
	// SSTable for every few MiB of data. The store also needs a few other file descriptors.
	OpenTables int
	// SetAside makes Open succeed for a store that may have lost acknowledged writes or metadata. It moves the
	// files into the directory "damaged", and the store starts without entries. A node quarantines such a store.
	SetAside bool
	// FS is the file system; nil means the operating system's.
	FS vfs.FS
	// Logger receives messages about background work and disk failures. If it is nil, they are discarded.
	Logger hclog.Logger
}

const (
	defaultCache      = 64 << 20
	defaultOpenTables = 1000
	// defaultMemTable is small because Open has to replay the unflushed writes after a crash.
	defaultMemTable = 8 << 20
	minMemTable     = 256 << 10
	// stripeCount is the number of key locks. A writer holds its locks until its sync completes, so there are
	// far more locks than writers to keep collisions rare.
	stripeCount = 1 << 15
	// filterBits is the number of Bloom filter bits per key.
	filterBits = 16
	// otherFiles is how much of its MaxOpenFiles Pebble does not use for SSTables.
	otherFiles = 10
)

// config holds the settings and state that all engines of one store share.
type config struct {
	dir          string // the store's directory
	fs           vfs.FS
	direct       directlog.FS // a variant of fs that syncs logs faster, or nil
	partitions   int
	noSync       bool
	cache        int64
	memTable     int64
	openTables   int
	stripes      int    // a power of two
	headHashMask uint64 // a mask for the cache's key hashes, which tests narrow to force collisions
	pace         pace
	cpus         *cpus // It is a pointer, so that Store stays comparable.
	log          hclog.Logger
	observer     *atomic.Pointer[kv.Observer]
	indexReach   *atomic.Int64 // the change index's retention time in nanoseconds; 0 means the default
	meter        *readMeter
	setAside     bool
	// manualCompactions disables Pebble's automatic compactions. Only tests set it.
	manualCompactions bool
	// skipDerived makes writes leave the derived records stale. Only a benchmark sets it.
	skipDerived bool
	// The remaining fields are created each time the store is opened, and shared by its engines.
	gate       *damage.Gate
	suspects   *suspects
	unverified *pathSet // the tables whose reads have failed for a reason other than damage
	dirs       *directories
	tasks      *task.Set
	format     *atomic.Int32 // the version in FORMAT
}

// pace holds a store's intervals and timeouts, so that tests can change them.
type pace struct {
	firstRetry, lastRetry time.Duration // the shortest and longest backoff between attempts to reopen
	roomCheck             time.Duration // the interval between checks for free space on a full disk
	shortPause            time.Duration // the pause after a compaction has run out of space
	readPatience          time.Duration // how long a read waits for the store to reopen
	reclaimCheck          time.Duration // the interval between checks for space to reclaim
	placementCheck        time.Duration // the interval between checks that the files are still in place
	verifyRest            time.Duration // the minimum pause between steps of summary verification
	verifyPeriod          time.Duration // the minimum duration of each verification pass after the first
	claimRound            time.Duration // the pause between rounds of the upkeep of waiting claims
}

// retries returns the pauses between the failed attempts of a background task.
func (p pace) retries() sleep.Backoff {
	return sleep.Backoff{First: p.shortPause, Max: 2 * p.lastRetry}
}

var usualPace = pace{
	firstRetry: 10 * time.Millisecond, lastRetry: 2 * time.Second, roomCheck: 100 * time.Millisecond,
	shortPause: 100 * time.Millisecond, readPatience: 2 * time.Second, reclaimCheck: 5 * time.Second,
	placementCheck: 250 * time.Millisecond, verifyRest: 10 * time.Second, verifyPeriod: scrubPeriod,
	claimRound: 250 * time.Millisecond,
}

// config validates the options and applies their defaults.
func (o Options) config(dir string) (config, error) {
	c := config{
		dir: dir, fs: o.FS, partitions: o.Partitions, noSync: o.NoSync, cache: o.CacheBytes,
		memTable: o.MemTableBytes, openTables: o.OpenTables, stripes: stripeCount, pace: usualPace, log: o.Logger,
		headHashMask: math.MaxUint64, observer: new(atomic.Pointer[kv.Observer]), meter: new(readMeter), setAside: o.SetAside,
		indexReach: new(atomic.Int64),
	}
	if dir == "" {
		return c, fmt.Errorf("disk store: no directory is given")
	}
	if c.partitions < 0 || int64(c.partitions) > 1<<31 || c.cache < 0 || c.memTable < 0 {
		return c, fmt.Errorf("disk store %s: option out of range: partitions %d, cache bytes %d, table bytes %d",
			dir, c.partitions, c.cache, c.memTable)
	}
	if c.fs == nil {
		c.fs = vfs.Default
	}
	if c.fs == vfs.Default {
		// Within a process, the lock identifies a directory by its path, so make that absolute.
		abs, err := filepath.Abs(dir)
		if err != nil {
			return c, fmt.Errorf("disk store: %w", err)
		}
		c.dir = abs
	}
	c.partitions = cmp.Or(c.partitions, kv.DefaultPartitions)
	c.cache = cmp.Or(c.cache, defaultCache)
	c.memTable = cmp.Or(c.memTable, defaultMemTable)
	c.cpus = cpusFor(runtime.GOMAXPROCS(0), c.memTable)
	c.openTables = cmp.Or(c.openTables, defaultOpenTables)
	if c.log == nil {
		c.log = hclog.NewNullLogger()
	}
	return c, nil
}

// databaseFS returns the file system for the files of Pebble.
func (c *config) databaseFS() vfs.FS {
	if c.direct != nil {
		return c.direct
	}
	return c.fs
}

// openDirect sets direct, if the store syncs and is on the operating system's file system.
func (c *config) openDirect() {
	c.direct = nil
	if c.fs == vfs.Default && !c.noSync {
		c.direct = directlog.New()
	}
}

func (c *config) closeDirect() {
	if c.direct != nil {
		c.direct.Close()
	}
}

// largeBytes returns the limit on the total size of large values being read at once. Writes have a separate
// limit of the same size.
func (c *config) largeBytes() int64 { return max(2*c.memTable, 4*pieceBytes) }

// path returns the path of a file in the store's directory.
func (c *config) path(name string) string { return c.fs.PathJoin(c.dir, name) }

// memTableBytes returns the memtable size for a disk of total bytes. A small disk gets smaller memtables and
// SSTables, so that a flush or a compaction fits into the reserved space; see diskspace.go.
func (c *config) memTableBytes(total int64) int64 {
	return min(c.memTable, max(minMemTable, total/64))
}

// pebble returns the Pebble options for an engine. total is the size of the file system in bytes.
func (c *config) pebble(disk *guard, memory *cacheMemory, total int64, readOnly bool) *pebble.Options {
	memTable := c.memTableBytes(total)
	opts := &pebble.Options{
		FS:                          tunedFS{FS: disk, ahead: min(256<<10, memTable/16)},
		Merger:                      countsMerger(),
		FormatMajorVersion:          pebble.FormatTableFormatV6,
		Cache:                       memory.blocks,
		ReadOnly:                    readOnly,
		MemTableSize:                uint64(memTable),
		MaxOpenFiles:                c.openTables + otherFiles,
		MemTableStopWritesThreshold: 4,
		L0CompactionThreshold:       4,
		DisableAutomaticCompactions: c.manualCompactions,
		// Keep Pebble from stalling writes, because on a full disk the stall would never end. There is still
		// backpressure: Apply reads before it writes, so it slows down if compactions fall behind.
		L0StopWritesThreshold: 1000,
		LBaseMaxBytes:         4 * memTable,
		Logger:                pebbleLog{disk: disk, log: c.log},
		EventListener:         disk.listener(c.log),
	}
	opts.EventListener.WALCreated = func(pebble.WALCreateInfo) { memory.signal() } // a memtable is added
	opts.EventListener.FlushEnd = func(pebble.FlushInfo) { memory.signal() }
	opts.Experimental.SpanPolicyFunc = c.endOfPart
	// With several shards, one would close tables while others have space. A deleted table cannot be reopened.
	opts.Experimental.FileCacheShards = 1
	// Keep excisions out of flushes, because a flush would retry forever if it hit a bad block.
	opts.Experimental.DisableIngestAsFlushable = func() bool { return true }
	// Keep the MANIFEST small, because opening holds every table that it has ever listed in memory. Pebble
	// exceeds this size if it would otherwise write more snapshots than edits.
	opts.MaxManifestFileSize = c.memTable / 8
	c.configureLevels(opts, memory, total)
	return opts
}
