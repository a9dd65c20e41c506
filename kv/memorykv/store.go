// Package memorykv keeps entries in the memory of the process.
package memorykv

import (
	"cmp"
	"context"
	"fmt"
	"hash/maphash"
	"sync/atomic"

	"github.com/thunderdb/thunderdb/kv"
)

// maxShards is how many locks a Store has at most. It is far above the number
// of cores, so that two requests rarely meet.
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
	// Partitions is how many partitions the keys are kept apart in; 0 means
	// [kv.DefaultPartitions]. It must be the ring's number.
	Partitions int
	// MaxBytes bounds [kv.Stats.Resident]; 0 means no limit. A value for which the
	// store would have to grow above it, after it has won back what it can of
	// what was replaced or deleted, is refused with kv.ErrFull. One that fits in
	// the place of the one it replaces is always taken, and so are tombstones,
	// each of its key and about 25 bytes, which may take the store above it.
	MaxBytes int64
	// Eviction names the eviction policy: noeviction (the default), allkeys-lru, allkeys-lfu,
	// volatile-lru or volatile-ttl. It needs MaxBytes, and takes effect when a node enables it.
	Eviction string
}

// Store is a [kv.Store] in the memory of the process. Its entries are lost when it is
// closed.
//
// Entries are records in slabs of bytes, found through tables of integers, so
// the garbage collector has nothing to walk. The partitions are spread over
// shards; a shard is a lock and the slabs of its partitions, and each
// partition has a table of its own. A table grows by itself, so that no growth
// makes the whole store wait. A shard holds as many slabs as it can number, 2
// GiB of records of up to 4 KiB, and any number of larger ones, and then
// returns kv.ErrFull.
type Store struct {
	partitions int
	maxBytes   int64
	full       error        // kv.ErrFull, with the limit
	seed       maphash.Seed // of the tags, so that nobody can aim keys at one slot
	dict       dictionary
	shards     []shard
	resident   atomic.Int64 // see Stats.Resident
	expiring   ledger       // the live entries that have an expiry
	huge       huge
	sweep      sweeper
	reclaimed  atomic.Uint32 // counts the shards that reclaim looks at
	meta       metadata
	observer   atomic.Pointer[observer]
	cache      *cache // nil without an eviction policy
}

// New returns an empty store. It fails where an option is negative, or
// where MaxBytes is less than an empty store takes and a slab for each shard.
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

// place is where a key belongs.
type place struct {
	shard, table uint32
	tag          uint32 // what is compared before the key itself
}

// locate returns the shard and the table of a partition.
func (m *Store) locate(partition int) (shard, table uint32) {
	p, n := uint32(partition), uint32(len(m.shards))
	return p % n, p / n
}

func (m *Store) place(key []byte) place {
	shard, table := m.locate(kv.Partition(key, m.partitions))
	return place{shard: shard, table: table, tag: uint32(maphash.Bytes(m.seed, key))}
}

// Get implements [kv.Store]. It ignores ctx, for it never waits long.
func (m *Store) Get(_ context.Context, key, dst []byte) (e kv.Entry, err error) {
	at := m.place(key)
	s := &m.shards[at.shard]
	s.mu.RLock() // no defer: in so short a call it shows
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
	st.Keys, st.Bytes = total.keys, total.bytes
	st.Resident = m.resident.Load()
	return st
}

// Resident returns kv.Stats.Resident without taking any lock.
func (m *Store) Resident() int64 { return m.resident.Load() }

// Room implements [kv.Bounded]. Memory that eviction can reclaim counts as free.
func (m *Store) Room() (free, total int64) {
	return max(0, m.maxBytes-m.resident.Load()+m.cache.reclaimable()), m.maxBytes
}

// Close implements [kv.Store]. Calls that come to a shard afterwards return
// kv.ErrClosed, so one that spans shards may do so half done.
func (m *Store) Close() error {
	closed := false
	for i := range m.shards {
		s := &m.shards[i]
		s.mu.Lock()
		closed = closed || s.closed
		s.closed = true
		s.tables, s.expiring, s.arena = nil, nil, arena{}
		s.mu.Unlock()
	}
	if closed {
		return kv.ErrClosed
	}
	return nil
}

// NonBlocking implements [kv.NonBlocker]: a call waits for the processor alone.
func (m *Store) NonBlocking() bool { return true }
