package pebblekv

import (
	"errors"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/thunderdb/thunderdb/kv"
)

const (
	// coldValue fills a block. In the small tables of these tests, no index or filter is as large.
	coldValue  = 6000
	coldExpiry = 1 << 50
)

// heldFS is a file system that can hold the reads of entries until several are waiting.
type heldFS struct {
	vfs.FS
	t                 *testing.T
	reads, readAheads atomic.Int64
	failing           atomic.Bool

	mu                     sync.Mutex // It guards the fields below.
	wanted, inFlight, most int
	released               chan struct{} // It is nil while reads pass.
}

// holdUntil blocks reads until count of them are in flight.
func (fs *heldFS) holdUntil(count int) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	fs.wanted = count
	fs.released = make(chan struct{})
}

func (fs *heldFS) release() {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	if fs.released != nil {
		close(fs.released)
		fs.released = nil
	}
}

func (fs *heldFS) mostInFlight() int {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	return fs.most
}

// enter counts a read, and holds it if that is wanted.
func (fs *heldFS) enter() (leave func()) {
	fs.reads.Add(1)
	fs.mu.Lock()
	fs.inFlight++
	fs.most = max(fs.most, fs.inFlight)
	released := fs.released
	isEnough := fs.inFlight >= fs.wanted
	fs.mu.Unlock()
	if isEnough {
		fs.release()
	}
	if released != nil {
		select {
		case <-released:
		case <-time.After(time.Minute):
			fs.t.Errorf("only %d reads are in flight", fs.mostInFlight())
			fs.release()
		}
	}
	return func() {
		fs.mu.Lock()
		defer fs.mu.Unlock()
		fs.inFlight--
	}
}

func (fs *heldFS) Open(path string, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := fs.FS.Open(path, opts...)
	if err != nil || !isTable(path) {
		return f, err
	}
	return heldFile{f, fs}, nil
}

type heldFile struct {
	vfs.File
	fs *heldFS
}

func (f heldFile) ReadAt(p []byte, offset int64) (int, error) {
	if len(p) >= coldValue && inLookup() {
		defer f.fs.enter()()
	}
	if f.fs.failing.Load() {
		return 0, errors.New("injected")
	}
	return f.File.ReadAt(p, offset)
}

func (f heldFile) Prefetch(int64, int64) error {
	if inLookup() {
		f.fs.readAheads.Add(1)
	}
	return nil
}

// inLookup reports whether the caller is looking up one key. That excludes the scans of indexes, and background tasks.
func inLookup() bool {
	stack := string(debug.Stack())
	return strings.Contains(stack, "(*engine).lookUp") || strings.Contains(stack, "finder.seek")
}

// coldStore has its entries only in tables, and has found its disk slow.
type coldStore struct {
	*idleStore
	disk    *heldFS
	entries []kv.Entry
}

// coldEntries returns entries in key order.
func coldEntries(count int) []kv.Entry {
	now := kv.Reading(time.Now().UnixMilli())
	entries := entriesOf(count, func(i int) kv.Entry {
		e := wideEntry(i, coldValue)
		e.Version.Time = now
		e.Expires = coldExpiry
		return e
	})
	slices.SortFunc(entries, func(a, b kv.Entry) int { return slices.Compare(a.Key, b.Key) })
	return entries
}

func openCold(t *testing.T, partitions int, entries []kv.Entry) *coldStore {
	t.Helper()
	disk := &heldFS{FS: vfs.NewMem(), t: t}
	cfg := idleConfig(disk)
	cfg.partitions = partitions
	cfg.cache = 32 << 20
	cfg.stripes = 1 << 12
	cfg.manualCompactions = true
	s := &coldStore{idleStore: openIdle(t, cfg), disk: disk, entries: entries}
	t.Cleanup(disk.release)
	s.fill(entries)
	s.engine.cached.clear()
	s.engine.cached.lookups.hits.Store(0)
	s.engine.cached.lookups.misses.Store(0)
	s.engine.waits.score.Store(maxScore)
	disk.reads.Store(0)
	disk.readAheads.Store(0)
	disk.mu.Lock()
	defer disk.mu.Unlock()
	disk.most = 0
	return s
}
