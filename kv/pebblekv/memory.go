package pebblekv

import (
	"hash/maphash"
	"runtime"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"

	"github.com/thunderdb/thunderdb/kv/pebblekv/internal/keytable"
)

// cacheMemory shares Options.CacheBytes between Pebble's block cache and the [entryCache]. All of it belongs
// to the block cache at first, and the entry cache borrows what it uses.
//
// Pebble also charges its memtables to the block cache, although they have a budget of their own. So the block cache grows
// with the memtables, by up to the size of the two that a store usually has.
type cacheMemory struct {
	blocks   *pebble.Cache
	size     int64         // Options.CacheBytes
	exempt   int64         // the bytes of memtables that do not count toward size
	rowBytes atomic.Int64  // what the row cache has borrowed
	entries  atomic.Int64  // the store's entry count, as of the last flush
	changed  chan struct{} // signaled when the memtables or the size of the row cache have changed

	mu       sync.Mutex // guards what follows
	borrowed int64
	releases []func() // one function per borrowed step, which returns it to the block cache
	// releaseUnused returns the part of exempt that the memtables do not need at present.
	releaseUnused func()
}

// Memory is borrowed in steps of 1/borrowSteps of the block cache.
const borrowSteps = 256

// dataPerIndex is about how many bytes of data a table has for each byte of its index.
const dataPerIndex = 64

func newCacheMemory(bytes, memTable int64) *cacheMemory {
	exempt := 2 * memTable // One memtable is active, and one is being flushed or kept for reuse.
	m := &cacheMemory{blocks: newBlockCache(bytes + exempt), size: bytes, exempt: exempt, changed: make(chan struct{}, 1)}
	m.releaseUnused = m.blocks.Reserve(int(exempt))
	return m
}

// allowFor adjusts the block cache to the current size of the memtables.
func (m *cacheMemory) allowFor(memTables int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.releaseUnused()
	m.releaseUnused = m.blocks.Reserve(int(max(0, m.exempt-memTables)))
}

// newBlockCache returns a cache whose shards still hold filters after memtables and the entry cache have taken
// their part. Pebble makes four shards per CPU if each gets 4 MiB, and otherwise four in all. It has no
// option for that, so this gets the four from a smaller cache, and then enlarges that.
func newBlockCache(bytes int64) *pebble.Cache {
	const pebbleMinShard, minShard = 4 << 20, 16 << 20
	shards := int64(4 * runtime.GOMAXPROCS(0))
	if bytes/shards < pebbleMinShard || bytes/shards >= minShard {
		return pebble.NewCache(bytes)
	}
	blocks := pebble.NewCache(shards*pebbleMinShard - 1)
	enlargeCache(blocks, bytes)
	return blocks
}

// enlargeCache lets a cache hold more bytes than it was created with, by a negative reservation. Pebble does not document
// that, so TestPebbleEnlargesACacheByANegativeReservation checks it.
func enlargeCache(blocks *pebble.Cache, bytes int64) {
	blocks.Reserve(int(blocks.MaxSize() - bytes))
}

// newEntryCache returns a cache that borrows this memory.
func (m *cacheMemory) newEntryCache(hashMask uint64) entryCache {
	seed := maphash.MakeSeed()
	hash := func(key []byte) uint64 { return maphash.Bytes(seed, key) & hashMask }
	size := m.size
	rowsAllocated := func() {
		m.rowBytes.Store(2 * size / rowShare)
		m.borrow(m.rowBytes.Load())
		m.signal()
	}
	return entryCache{
		heads:  keytable.New(keytable.Config{MaxBytes: size, Hash: hash, Resized: m.borrow}),
		rows:   newRowCache(size/rowShare, rowsAllocated),
		absent: &absentKeys{hash: hash},
		stale:  new(atomic.Pointer[stalePartitions]),

		lookups: new(lookupCounts),
	}
}

// borrow takes bytes from the block cache, or returns them if the number is negative.
func (m *cacheMemory) borrow(bytes int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.borrowed += bytes
	step := max(1, m.size/borrowSteps)
	steps := int((m.borrowed + step - 1) / step)
	for len(m.releases) < steps {
		m.releases = append(m.releases, m.blocks.Reserve(int(step)))
	}
	for _, release := range m.releases[steps:] {
		release()
	}
	m.releases = m.releases[:steps]
}

// signal wakes [engine.followMemTables]. It does not block.
func (m *cacheMemory) signal() {
	select {
	case m.changed <- struct{}{}:
	default:
	}
}

// headLimit returns how many bytes entryCache.heads may use. The block cache must keep enough for the memtables
// that are not exempt, and for the SSTables' filters and indexes. Otherwise every miss would read several large blocks.
func (m *cacheMemory) headLimit(memTables int64, stored counts) int64 {
	const filterBytes = 2 * filterBits / 8 // per entry, assuming that it appears in two levels
	size := m.size
	needed := max(0, memTables-m.exempt) + m.rowBytes.Load() + stored.entries*filterBytes + stored.bytes/dataPerIndex
	return max(size/8, (size-needed)/8*7)
}

// limitHeads adjusts the size limit of entryCache.heads to the current size of the database and its memtables.
func (e *engine) limitHeads(metrics *pebble.Metrics) {
	memTables := metrics.MemTable
	current := int64(memTables.Size + memTables.ZombieSize)
	e.memory.allowFor(current)
	stored := e.ledger.load()
	e.memory.entries.Store(stored.entries)
	e.cached.heads.SetLimit(e.memory.headLimit(current, stored))
}

// followMemTables updates what depends on the memtables whenever that is signaled, until the engine stops.
func (e *engine) followMemTables() {
	for {
		select {
		case <-e.memory.changed:
			metrics := e.db.Metrics()
			e.unflushed.Store(int64(metrics.WAL.Size))
			e.limitHeads(metrics)
		case <-e.stopping.Done():
			return
		}
	}
}
