package memorykv

import (
	"context"
	"fmt"
	"sync/atomic"

	"github.com/thunderdb/thunderdb/internal/evict"
	"github.com/thunderdb/thunderdb/kv"
)

const floorBytes = 8 * evict.Slices // the memory used by one partition's eviction floors

// cache is the state of a store that has an eviction policy. It implements [evict.Cache].
type cache struct {
	m      *Store
	policy evict.Policy
	owner  atomic.Pointer[evict.Owner] // nil while eviction is disabled
	// floors has the eviction floors of each partition, one per slice of its keys. A floor is the timestamp
	// up to which writes may have been evicted.
	floors  [][evict.Slices]atomic.Uint64
	highest atomic.Uint64 // the maximum of all floors
	added   atomic.Int64  // total bytes added so far, which drives the eviction clock
	bytes   atomic.Int64  // total size of the evictable records and their slots
	evicted atomic.Int64
	hand    hand
}

// setEviction applies a policy to a new store, before its shards are initialized.
func (m *Store) setEviction(name string) error {
	policy, err := evict.ParsePolicy(name)
	if policy == evict.None {
		return err
	}
	if m.maxBytes == 0 || m.maxBytes > maxCacheBytes {
		return fmt.Errorf("eviction needs a memory limit of at most %d GiB", maxCacheBytes>>30)
	}
	m.cache = &cache{m: m, policy: policy, floors: make([][evict.Slices]atomic.Uint64, m.partitions)}
	m.dict.evictable = policy.Scope()
	m.shards = make([]shard, min(len(m.shards), int(m.maxBytes/cacheShardBytes)+1))
	m.resident.Add(int64(m.partitions) * floorBytes)
	return nil
}

var _ evict.CacheSource = (*Store)(nil)

// Cache returns the eviction controls for the store's node, or nil without an eviction policy.
func (m *Store) Cache() evict.Cache {
	if m.cache == nil {
		return nil
	}
	return m.cache
}

func (c *cache) Policy() evict.Policy      { return c.policy }
func (c *cache) Enable(owner *evict.Owner) { c.owner.Store(owner) }
func (c *cache) Evicted() int64            { return c.evicted.Load() }

func (c *cache) CountEviction() { c.evicted.Add(1) }

func (c *cache) Scope() evict.Scope {
	if c.owner.Load() == nil {
		return evict.NoKeys
	}
	return c.policy.Scope()
}

func (c *cache) floorOf(key []byte) *atomic.Uint64 {
	return &c.floors[kv.Partition(key, len(c.floors))][evict.Slice(key)]
}

func (c *cache) Floor(key []byte) kv.Version { return evict.Floor(c.floorOf(key).Load(), c.Scope()) }

func (c *cache) RaiseFloor(key []byte, time uint64) {
	raise(&c.highest, time)
	raise(c.floorOf(key), time)
}

func (c *cache) HighestFloor() uint64 { return c.highest.Load() }

func (c *cache) Floors(partition int) (floors evict.Floors) {
	for i := range floors {
		floors[i] = c.floors[partition][i].Load()
	}
	return floors
}

func (c *cache) RaiseFloors(partition int, to *evict.Floors) {
	for i, time := range to {
		raise(&c.highest, time)
		raise(&c.floors[partition][i], time)
	}
}

func raise(floor *atomic.Uint64, to uint64) {
	for old := floor.Load(); old < to && !floor.CompareAndSwap(old, to); {
		old = floor.Load()
	}
}

func (c *cache) Admit(ctx context.Context, entries []kv.Entry, done []kv.Applied) error {
	return c.m.applyAll(entries, done, applyMode{ignoreFloors: true, excess: c.m.excess(ctx)})
}

func (c *cache) Touch(key []byte) {
	at := c.m.place(key)
	s := &c.m.shards[at.shard]
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return
	}
	if _, u, _ := c.lookup(s, at, key); u != nil {
		u.touch(c.tick())
	}
}

func (c *cache) Coldness(key []byte, now int64) (coldness float64, evictable bool) {
	at := c.m.place(key)
	s := &c.m.shards[at.shard]
	s.mu.RLock()
	defer s.mu.RUnlock()
	if s.closed {
		return 0, false
	}
	l, u, _ := c.lookup(s, at, key)
	if u == nil {
		return 0, false
	}
	return c.coldness(new(c.m.dict.parse(s.arena.at(l))), u, now), true
}

// lookup returns the location of a key's record and its access statistics. u is nil unless the record is
// evictable. The caller must hold the shard's lock.
func (c *cache) lookup(s *shard, at place, key []byte) (l location, u *usage, found bool) {
	sl := s.tables[at.table].find(&s.arena, at.tag, key)
	if sl == nil {
		return 0, nil, false
	}
	b := s.arena.at(sl.loc())
	r := c.m.dict.parse(b)
	return sl.loc(), usageOf(b, &r), true
}

// offer wraps Store.offer for a store that evicts. Unless ignoreFloor is set, it skips an entry for an absent
// key if its version is below the eviction floor. An overwritten key keeps its hit count.
func (c *cache) offer(s *shard, at place, e *kv.Entry, ignoreFloor bool) (was, held kv.Version, lacking int) {
	_, old, found := c.lookup(s, at, e.Key)
	if floor := c.Floor(e.Key); !found && !ignoreFloor && e.Version.Compare(floor) < 0 {
		return floor, floor, 0
	}
	now := c.tick()
	hits := uint32(0)
	if old != nil {
		hits = old.hits(now)
	}
	was, held, lacking = c.m.offer(s, at, e)
	if held != e.Version {
		return was, held, lacking
	}
	if l, u, _ := c.lookup(s, at, e.Key); u != nil {
		u.set(now, hits)
		if !l.isOwn() {
			s.arena.fills[l.slab()].pinned = false
		}
	}
	return was, held, lacking
}

// footprint returns the memory that evicting a record frees, or 0 if it is not evictable.
func footprint(flags byte, size int) int64 {
	if flags&flagUsage == 0 {
		return 0
	}
	return int64(size + bucketBytes/len(bucket{}))
}

// account adds change to the number of evictable bytes. Growth also advances the eviction clock. c may be nil
// if change is 0.
func (c *cache) account(change int64) {
	if change != 0 {
		c.bytes.Add(change)
		c.added.Add(max(0, change))
	}
}

// ageBy advances the eviction clock by the size of a new record that is not evictable, such as a collection's
// page, so that such writes also age the evictable records. c may be nil.
func (c *cache) ageBy(d *draft) {
	if c != nil && d.flags&flagUsage == 0 {
		c.added.Add(int64(d.size))
	}
}

// reclaimable returns the bytes that eviction can free. c may be nil.
func (c *cache) reclaimable() int64 {
	if c == nil || c.owner.Load() == nil {
		return 0
	}
	return c.bytes.Load()
}
