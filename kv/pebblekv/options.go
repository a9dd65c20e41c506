package pebblekv

import (
	"cmp"
	"fmt"
	"math"
	"path/filepath"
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
	// Partitions is how many partitions the keys are kept apart in; 0 means
	// [kv.DefaultPartitions]. It must be the ring's number. The directory
	// keeps it: Open refuses another one later.
	Partitions int
	// NoSync lets Apply return without waiting for the disk. What it has
	// acknowledged then survives a crash of neither the process nor its
	// machine, but what is lost is the newest only, and whole calls or parts of
	// calls that were large.
	NoSync bool
	// CacheBytes is how much memory recently used entries and parts of tables may
	// take; 0 means 64 MiB.
	CacheBytes int64
	// MemTableBytes is how much is gathered in memory before it becomes a table; 0
	// means 8 MiB. Beside the cache the store takes up to about eight times that, for
	// what is not yet in tables, and their filters.
	MemTableBytes int64
	// OpenTables is how many tables may be open as files, of which there is one for each
	// few MiB; 0 means 1,000. The store has a few other files open, too.
	OpenTables int
	// SetAside makes Open succeed for a store that may have lost acknowledged writes or metadata. It moves the
	// files into the directory "damaged", and the store starts without entries. A node quarantines such a store.
	SetAside bool
	// FS is the file system; nil means the operating system's.
	FS vfs.FS
	// Logger tells what the store does by itself; nil means nobody wants to
	// know.
	Logger hclog.Logger
}

const (
	defaultCache      = 64 << 20
	defaultOpenTables = 1000
	// defaultMemTable is little, for the log of it is replayed by Open after a crash.
	defaultMemTable = 8 << 20
	minMemTable     = 256 << 10
	// stripeCount is how many locks the keys share. A writer holds its own
	// until the disk has answered, so they are many more than writers.
	stripeCount = 1 << 15
	// filterBits is the size of a table's Bloom filter for each key.
	filterBits = 16
)

// config is what all engines of one store have in common.
type config struct {
	dir          string // of the store
	fs           vfs.FS
	direct       directlog.FS // fs with faster syncs of logs, while the store is open; may be nil
	partitions   int
	noSync       bool
	cache        int64
	memTable     int64
	openTables   int
	stripes      int    // a power of two
	headHashMask uint64 // the bits of a key's hash that the table of heads uses; fewer make keys collide
	pace         pace
	log          hclog.Logger
	observer     *atomic.Pointer[kv.Observer]
	indexReach   *atomic.Int64 // It is in nanoseconds, and 0 means the default.
	meter        *readMeter
	setAside     bool
	// manualCompactions turns off those that Pebble starts itself. Only tests set it.
	manualCompactions bool
	// skipDerived makes writes leave the derived records stale. Only a benchmark sets it.
	skipDerived bool
	// Each opening of the store gets its own values of what follows, which its engines share.
	gate       *damage.Gate
	suspects   *suspects
	unverified *pathSet // It has the tables whose reads have failed for a reason other than damage.
	dirs       *directories
	tasks      *task.Set
}

// pace is how long a store waits for what.
type pace struct {
	firstRetry, lastRetry time.Duration // between two tries to open it anew
	roomCheck             time.Duration // between two looks for room where there is none
	shortPause            time.Duration // of a compaction that had no room
	readPatience          time.Duration // of a read for a store that is being opened anew
	reclaimCheck          time.Duration // between two checks whether an idle store has space to free
	placementCheck        time.Duration // between two checks that the files are still at their paths
	verifyRest            time.Duration // at least, between two steps of the verification of summaries
	verifyPeriod          time.Duration // at least, for a pass of that verification after the first
}

// retries returns the pauses between the failed attempts of a background task.
func (p pace) retries() sleep.Backoff {
	return sleep.Backoff{First: p.shortPause, Max: 2 * p.lastRetry}
}

var usualPace = pace{
	firstRetry: 10 * time.Millisecond, lastRetry: 2 * time.Second, roomCheck: 100 * time.Millisecond,
	shortPause: 100 * time.Millisecond, readPatience: 2 * time.Second, reclaimCheck: 5 * time.Second,
	placementCheck: 250 * time.Millisecond, verifyRest: 10 * time.Second, verifyPeriod: scrubPeriod,
}

// config fills in what the options leave out.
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
		// The lock knows directories by name.
		abs, err := filepath.Abs(dir)
		if err != nil {
			return c, fmt.Errorf("disk store: %w", err)
		}
		c.dir = abs
	}
	c.partitions = cmp.Or(c.partitions, kv.DefaultPartitions)
	c.cache = cmp.Or(c.cache, defaultCache)
	c.memTable = cmp.Or(c.memTable, defaultMemTable)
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

// largeBytes returns how many bytes of large values may be read at once, and as many written.
func (c *config) largeBytes() int64 { return max(2*c.memTable, 4*pieceBytes) }

// path returns that of a file of the store.
func (c *config) path(name string) string { return c.fs.PathJoin(c.dir, name) }

// memTableBytes returns the size of a memtable on a disk of a total size. It is smaller on a small disk, and
// so are the tables, so that a flush or a compaction fits into the space that the store keeps free; see room.
func (c *config) memTableBytes(total int64) int64 {
	return min(c.memTable, max(minMemTable, total/64))
}

// pebble returns the options of a database on a file system.
func (c *config) pebble(disk *guard, memory *cacheMemory, total int64, readOnly bool) *pebble.Options {
	memTable := c.memTableBytes(total)
	opts := &pebble.Options{
		FS:                          tunedFS{FS: disk, ahead: min(256<<10, memTable/16)},
		Merger:                      countsMerger(),
		FormatMajorVersion:          pebble.FormatTableFormatV6,
		Cache:                       memory.blocks,
		ReadOnly:                    readOnly,
		MemTableSize:                uint64(memTable),
		MaxOpenFiles:                c.openTables,
		MemTableStopWritesThreshold: 4,
		L0CompactionThreshold:       4,
		DisableAutomaticCompactions: c.manualCompactions,
		// Pebble is not to stop writes, for a full disk would make that last.
		// Apply reads before it writes, so it becomes slower by itself where
		// compactions do not keep up.
		L0StopWritesThreshold:      1000,
		LBaseMaxBytes:              4 * memTable,
		CompactionConcurrencyRange: func() (int, int) { return 1, 2 },
		Logger:                     pebbleLog{disk: disk, log: c.log},
		EventListener:              disk.listener(c.log),
	}
	opts.EventListener.WALCreated = func(pebble.WALCreateInfo) { memory.signal() } // a memtable is added
	opts.EventListener.FlushEnd = func(pebble.FlushInfo) { memory.signal() }
	opts.Experimental.SpanPolicyFunc = c.endOfPart
	// Otherwise a flush would do the work of an excision, and repeat it forever if it met a bad block.
	opts.Experimental.DisableIngestAsFlushable = func() bool { return true }
	// Opening keeps every table that the MANIFEST has ever listed in memory. Pebble exceeds this size if it would
	// otherwise write more snapshots than edits.
	opts.MaxManifestFileSize = c.memTable / 8
	c.configureLevels(opts, memory, total)
	return opts
}
