// Package memorykv implements a [kv.Store] that keeps its entries in the memory of the process, with an
// optional memory limit and eviction. Create one with [New].
package memorykv

import (
	"cmp"
	"context"
	"fmt"
	"hash/maphash"
	"sync/atomic"

	"github.com/thunderdb/thunderdb/kv"
)

// maxShards is the maximum number of shards, each of which has its own lock. It is far above the number of
// cores, so that requests rarely contend.
const maxShards = 128

var (
	_ kv.Store   = (*Store)(nil)
	_ kv.Scanner = (*Store)(nil)
	_ kv.Counter = (*Store)(nil)
	_ kv.Bounded = (*Store)(nil)
	_ kv.Expirer = (*Store)(nil)
	_ kv.Purger  = (*Store)(nil)

	_ kv.Metadata   = (*Store)(nil)
	_ kv.NonBlocker = (*Store)(nil)
)

// Options configures a [Store]. The zero value is ready to use.
type Options struct {
	// Partitions is the number of partitions, which must match the ring's. 0 means [kv.DefaultPartitions].
	Partitions int
	// MaxBytes limits the memory that the store uses ([kv.Stats.Resident]). 0 means no limit.
	//
	// A value that does not fit, even after the store has reclaimed the space of replaced and deleted
	// entries, is rejected with kv.ErrFull. A value or tombstone that fits in place of the entry it replaces
	// is always accepted. Tombstones for unknown keys, which take about 25 bytes plus the key, may exceed the
	// limit by a sixteenth.
	MaxBytes int64
	// Eviction names the eviction policy: noeviction (the default), allkeys-lru, allkeys-lfu,
	// volatile-lru or volatile-ttl. It needs MaxBytes, and takes effect when a node enables it.
	Eviction string
}

// Store is an in-memory [kv.Store]. Its entries are lost when it is closed.
//
// Entries are encoded as records in byte arrays called slabs, and indexed by hash tables of integers, so the
// garbage collector has nothing to scan. The partitions are spread over shards, each with its own lock and
// slabs. Each partition has its own hash table, so growing a table never blocks the whole store.
//
// A shard can address 2 GiB of records of up to 4 KiB each, and returns [kv.ErrFull] beyond that. Larger
// records are allocated separately, and do not count toward that limit.
type Store struct {
	partitions int
	maxBytes   int64
	full       error        // kv.ErrFull, wrapped with a message that states the limit
	seed       maphash.Seed // random seed for key hashes, so that clients cannot force collisions
	dict       dictionary
	shards     []shard
	resident   atomic.Int64 // see Stats.Resident
	expiring   ledger       // counts of the live entries that have an expiry
	huge       huge
	sweep      sweeper
	reclaimed  atomic.Uint32 // round-robin counter that selects the next shard to compact
	meta       metadata
	observer   atomic.Pointer[observer]
	cache      *cache // nil without an eviction policy
}

// New returns an empty store. It fails if an option is negative or invalid, or if MaxBytes is too small for
// an empty store plus one slab per shard.
func New(opts Options) (*Store, error) {
	if opts.Partitions < 0 || opts.MaxBytes < 0 {
		return nil, fmt.Errorf("memory store: negative option: partitions %d, max bytes %d",
			opts.Partitions, opts.MaxBytes)
	}
	opts.Partitions = cmp.Or(opts.Partitions, kv.DefaultPartitions)
	m := &Store{
		partitions: opts.Partitions,
		maxBytes:   opts.MaxBytes,
		full:       kv.ErrFull,
		seed:       maphash.MakeSeed(),
		shards:     make([]shard, min(opts.Partitions, maxShards)),
	}
	if opts.MaxBytes > 0 {
		m.full = fmt.Errorf("%w: the memory limit of %d bytes is reached", kv.ErrFull, opts.MaxBytes)
	}
	if err := m.setEviction(opts.Eviction); err != nil {
		return nil, fmt.Errorf("memory store: %w", err)
	}
	perShard := (opts.Partitions + len(m.shards) - 1) / len(m.shards)
	empty := len(m.shards) * (shardBytes + perShard*tableBytes)
	least := m.resident.Load() + int64(empty+len(m.shards)*slabBytes+opts.Partitions*bucketBytes)
	least += least / (tableReserve - 1)
	if opts.MaxBytes > 0 && opts.MaxBytes < least {
		return nil, fmt.Errorf("memory store: max bytes %d: with %d partitions it must be at least %d bytes",
			opts.MaxBytes, opts.Partitions, least)
	}
	for i := range m.shards {
		m.shards[i].tables = make([]table, perShard)
		m.shards[i].expiring = make([]uint32, perShard)
		m.shards[i].arena = arena{resident: &m.resident, huge: &m.huge}
	}
	m.expiring.resident = &m.resident
	m.resident.Add(int64(empty))
	return m, nil
}

// place identifies the shard and hash table that a key belongs to.
type place struct {
	shard, table uint32
	tag          uint32 // a hash of the key, which is compared before the key itself
}

// locate returns the shard and the table of a partition.
func (m *Store) locate(partition int) (shard, table uint32) {
	p := uint32(partition)
	n := uint32(len(m.shards))
	return p % n, p / n
}

func (m *Store) place(key []byte) place {
	shard, table := m.locate(kv.Partition(key, m.partitions))
	return place{shard: shard, table: table, tag: uint32(maphash.Bytes(m.seed, key))}
}

// Get implements [kv.Store]. It ignores ctx, because it never waits long.
func (m *Store) Get(_ context.Context, key, dst []byte) (e kv.Entry, err error) {
	at := m.place(key)
	s := &m.shards[at.shard]
	s.mu.RLock() // A deferred unlock would measurably slow down such a short call.
	if s.closed {
		err = kv.ErrClosed
	} else if sl := s.tables[at.table].find(&s.arena, at.tag, key); sl == nil {
		err = kv.ErrNotFound
	} else {
		m.dict.read(s.arena.at(sl.loc()), key, dst[:0], &e)
	}
	s.mu.RUnlock()
	return e, err
}

// Stats implements [kv.Counter].
func (m *Store) Stats(now int64) kv.Stats {
	var total counts
	var st kv.Stats
	for i := range m.shards {
		s := &m.shards[i]
		s.mu.RLock()
		if s.closed {
			s.mu.RUnlock()
			return kv.Stats{}
		}
		total.add(s.lasting)
		st.Entries += s.entries
		s.mu.RUnlock()
	}
	total.add(m.expiring.live(now))
	st.Keys = total.keys
	st.Bytes = total.bytes
	st.Resident = m.resident.Load()
	return st
}

// Resident returns kv.Stats.Resident without taking any lock.
func (m *Store) Resident() int64 { return m.resident.Load() }

// Room implements [kv.Bounded]. Memory that eviction can reclaim counts as free.
func (m *Store) Room() (free, total int64) {
	return max(0, m.maxBytes-m.resident.Load()+m.cache.reclaimable()), m.maxBytes
}

// Close implements [kv.Store]. It closes the shards one at a time, so a concurrent call that spans several
// shards may return [kv.ErrClosed] after doing part of its work.
func (m *Store) Close() error {
	closed := false
	for i := range m.shards {
		s := &m.shards[i]
		s.mu.Lock()
		closed = closed || s.closed
		s.closed = true
		s.tables = nil
		s.expiring = nil
		s.arena = arena{}
		s.mu.Unlock()
	}
	if closed {
		return kv.ErrClosed
	}
	return nil
}

// NonBlocking implements [kv.NonBlocker]. It returns true, because the store does no I/O.
func (m *Store) NonBlocking() bool { return true }
