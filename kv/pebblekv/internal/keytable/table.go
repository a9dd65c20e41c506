// Package keytable is a cache of short values by key. It takes four bytes per record beside the key and
// the value, holds no pointers for the garbage collector to follow, and grows and shrinks with its
// content, up to a limit that may change.
//
// It stores and compares whole keys. Keys with the same hash can evict each other, but are never confused.
package keytable

import (
	"math/bits"
	"sync/atomic"
)

const (
	maxKey = 255
	// maxRecord is the most bytes that a key and its value may have together.
	maxRecord = 511
)

// Config configures a [Table].
type Config struct {
	// MaxBytes is the highest limit that will be set.
	MaxBytes int64
	// Hash hashes a key. It should have a secret seed, so that clients cannot choose keys that collide.
	Hash func(key []byte) uint64
	// Resized is called when the table has taken more bytes, or with a negative number, fewer. It may be
	// called concurrently, and must not call the table.
	Resized func(bytes int64)
}

// Table is the cache. It is safe for concurrent use.
type Table struct {
	cfg        Config
	shards     []shard      // their number is a power of two
	shardPages atomic.Int64 // the limit of each shard
}

// New returns an empty table. It caches nothing until [Table.SetLimit] is called.
func New(cfg Config) *Table {
	t := &Table{cfg: cfg}
	t.shards = make([]shard, shardCount(cfg.MaxBytes))
	for i := range t.shards {
		t.shards[i].table = t
	}
	return t
}

// shardCount returns the number of shards for a table of up to maxBytes. Small shards are quick to resize.
// But each shard in use takes at least a page, so with too many, a few keys would take a page each.
func shardCount(maxBytes int64) int {
	const (
		smallShardBytes = 256 << 10
		maxSmallShards  = 1 << 10
		largeShardBytes = 4 << 20
		maxShards       = 1 << 16
	)
	shardsOf := func(bytes int64) int { return 1 << bits.Len64(uint64(maxBytes/bytes)) }
	preferred := min(shardsOf(smallShardBytes), maxSmallShards)
	needed := min(shardsOf(largeShardBytes), maxShards)
	return max(preferred, needed)
}

// hash is the hash of a key. Different parts of it choose the shard, the tag and the page.
type hash uint64

func (h hash) shard(count int) int { return int(h) & (count - 1) }
func (h hash) tag() byte           { return byte(h >> 16) }
func (h hash) page(count int) int  { return int(uint64(h) >> 32 * uint64(count) >> 32) }

// lock locks the shard of a key.
func (t *Table) lock(key []byte) (*shard, hash) {
	h := hash(t.cfg.Hash(key))
	s := &t.shards[h.shard(len(t.shards))]
	s.mu.Lock()
	return s, h
}

// Cacheable reports whether a key and its value are short enough to be cached.
func Cacheable(key, value []byte) bool {
	return len(key) <= maxKey && len(key)+len(value) <= maxRecord
}

// Get appends the value of a key to dst, if it is cached.
func (t *Table) Get(dst, key []byte) (value []byte, found bool) {
	s, h := t.lock(key)
	defer s.mu.Unlock()
	p, i, found := s.find(h, key)
	if !found {
		return dst, false
	}
	p.slots[i] |= referenced
	_, value = p.record(i)
	return append(dst, value...), true
}

// Put caches a value, and evicts others if necessary. Even if it cannot be cached, the key's earlier
// value is gone afterward.
func (t *Table) Put(key, value []byte) {
	s, h := t.lock(key)
	defer s.mu.Unlock()
	var state slot
	if p, i, found := s.find(h, key); found {
		if _, old := p.record(i); len(old) == len(value) {
			copy(old, value)
			p.slots[i] |= referenced
			return
		}
		s.remove(p, i)
		state = referenced
	}
	if !Cacheable(key, value) {
		return
	}
	size := recordSize(key, value)
	p := s.pageFor(h, size)
	if p == nil {
		return
	}
	for !p.fits(size) {
		s.remove(p, p.victim())
	}
	s.add(p, h, key, value, state)
}

// Offer caches a value only if the key has none, and nothing has to be evicted for it.
func (t *Table) Offer(key, value []byte) {
	s, h := t.lock(key)
	defer s.mu.Unlock()
	if _, _, found := s.find(h, key); found || !Cacheable(key, value) {
		return
	}
	size := recordSize(key, value)
	if p := s.pageFor(h, size); p != nil && p.fits(size) {
		s.add(p, h, key, value, 0)
	}
}

// Remove removes the value of a key, if it is cached.
func (t *Table) Remove(key []byte) {
	s, h := t.lock(key)
	defer s.mu.Unlock()
	p, i, found := s.find(h, key)
	if !found {
		return
	}
	s.remove(p, i)
	if s.load() < shrinkLoad {
		s.resize(min(s.count, (len(s.pages)+1)/2))
	}
}

// Clear removes all values, and frees their memory.
func (t *Table) Clear() { t.shrinkShards(0) }

// SetLimit sets how many bytes the table may take. If it takes more, it shrinks before SetLimit returns.
func (t *Table) SetLimit(bytes int64) {
	pages := max(0, bytes) / pageSize / int64(len(t.shards))
	if t.shardPages.Swap(pages) > pages {
		t.shrinkShards(int(pages))
	}
}

func (t *Table) shrinkShards(pages int) {
	for i := range t.shards {
		s := &t.shards[i]
		s.mu.Lock()
		s.resize(min(pages, len(s.pages)))
		s.mu.Unlock()
	}
}
