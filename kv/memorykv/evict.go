package memorykv

import (
	"cmp"
	"math"
	"math/rand/v2"
	"slices"
	"sync"

	"github.com/thunderdb/thunderdb/internal/evict"
	"github.com/thunderdb/thunderdb/kv"
)

// Eviction works on blocks. A block is a slab, or a large record with its own allocation. Eviction visits the
// blocks in turn, removes the records whose score (their coldness) reaches a cutoff, and compacts the rest.
// Evicting individual records from anywhere would leave holes in every slab without freeing any. The cutoff is
// a quantile of the scores in a random sample of the whole store.
const (
	samples = 128
	// The cutoff selects the coldest 1/coldShare of the evictable bytes.
	coldShare = 8
	// stepsPerCutoff is how many blocks are visited before the store is sampled again.
	stepsPerCutoff = 64
	// Eviction compacts a slab or shard once about 1/wasteShare of it is dead.
	wasteShare = 16
	// cacheShardBytes is the minimum capacity per shard in a store that evicts. Smaller shards would waste
	// too much, because each has a partly filled slab.
	cacheShardBytes = 2 << 20
	// maxCacheBytes keeps shards from running out of slab numbers before the store is full.
	maxCacheBytes int64 = maxShards * maxSlabs * slabSize * 7 / 8
)

// hand is the position of eviction as it cycles through the blocks, as in the CLOCK algorithm.
type hand struct {
	mu     sync.Mutex // serializes eviction, guards all below; taken before a shard's lock
	shard  int
	next   [maxShards]int // the next block to visit in each shard
	cutoff float64
	steps  int        // steps left until the cutoff is sampled again
	cold   []kv.Entry // reused buffer
}

// keepHeadroom evicts before memory runs out, so that writes do not have to compact a full store to gain a few bytes.
func (c *cache) keepHeadroom() { c.makeRoom(int(c.m.maxBytes/tableReserve) + 2*slabBytes) }

// evictFor evicts records to make space for a write that needs lacking more bytes, and reports
// whether it succeeded.
func (m *Store) evictFor(lacking int) bool { return m.cache != nil && m.cache.makeRoom(lacking) }

// makeRoom evicts until growth more bytes fit within the memory limit, and reports whether they fit. It
// evicts nothing if even evicting everything would not be enough.
func (c *cache) makeRoom(growth int) bool {
	m := c.m
	h := &c.hand
	owner := c.owner.Load()
	if !m.above(growth, m.maxBytes) {
		return true
	}
	if owner == nil {
		return false
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	now := owner.Now()
	for idle := 0; m.above(growth, m.maxBytes); h.steps-- {
		if idle == len(m.shards) || m.above(growth, m.maxBytes+c.bytes.Load()) {
			return false
		}
		if h.steps <= 0 {
			h.cutoff = c.sampleCutoff(now)
			h.steps = stepsPerCutoff
		}
		idle++
		if c.step(owner, now) {
			idle = 0
		}
	}
	return true
}

// step evicts the cold records of one block in the next shard, or compacts that shard if it has many dead
// bytes. It returns false if the shard has no block to visit.
func (c *cache) step(owner *evict.Owner, now int64) bool {
	m := c.m
	h := &c.hand
	h.shard = (h.shard + 1) % len(m.shards)
	s := &m.shards[h.shard]
	s.mu.Lock()
	defer s.mu.Unlock()
	a := &s.arena
	if a.dead > a.live/wasteShare+slabSize && m.evacuate(s) {
		return true
	}
	block, data := a.nextBlock(h.next[h.shard])
	if data == nil {
		return false
	}
	h.next[h.shard] = block + 1
	isSlab := block < len(a.slabs)
	warm := false
	live := int64(0)
	c.eachEvictable(data, func(r record, u *usage) {
		coldness := c.coldness(&r, u, now)
		if coldness < h.cutoff {
			warm = true
			return
		}
		h.cold = append(h.cold, kv.Entry{Key: r.key, Version: r.version, Expires: r.expires, Deleted: r.flags&flagDeleted != 0})
		if !math.IsInf(coldness, 1) {
			live += r.live().keys
		}
	})
	for _, e := range h.cold {
		c.RaiseFloor(e.Key, e.Version.Time)
		owner.Removed(kv.Partition(e.Key, m.partitions), e)
		m.remove(s, m.place(e.Key), &kv.Ref{Key: e.Key, Version: e.Version})
	}
	c.evicted.Add(live)
	h.cold = slices.Delete(h.cold, 0, len(h.cold))
	if isSlab && a.fills[block].used > 0 {
		a.fills[block].pinned = !warm && block != a.head
		if dead := a.fills[block].dead(); dead >= slabSize/wasteShare || (dead > 0 && !warm) {
			m.evacuateSlab(s, block)
		}
	}
	return true
}

// nextBlock returns the first block that may hold evictable records, starting at from and wrapping
// around, or nil. Slabs are numbered before large records.
func (a *arena) nextBlock(from int) (block int, data []byte) {
	blocks := len(a.slabs) + len(a.owns)
	for i := range blocks {
		block = (from + i) % blocks
		if block >= len(a.slabs) {
			if own := a.owns[block-len(a.slabs)]; own != nil && own[0]&flagUsage != 0 {
				return block, own
			}
		} else if f := a.fills[block]; f.used > 0 && !f.pinned {
			return block, a.slabs[block][:f.used]
		}
	}
	return 0, nil
}

// eachEvictable visits the evictable records of a block.
func (c *cache) eachEvictable(data []byte, visit func(record, *usage)) {
	for len(data) > 0 {
		size := fillerSize(data)
		if size == 0 {
			r := c.m.dict.parse(data)
			size = r.size
			if r.flags&(flagUsage|flagDead) == flagUsage {
				visit(r, usageOf(data, &r))
			}
		}
		data = data[size:]
	}
}

// sample is the eviction score of a random record, weighted by the evictable bytes in its block.
type sample struct {
	coldness float64
	bytes    int
}

// sampleCutoff samples the store to estimate the threshold that selects the coldest 1/coldShare of the
// evictable bytes.
func (c *cache) sampleCutoff(now int64) float64 {
	var taken [samples]sample
	total := 0
	for i := range taken {
		taken[i] = c.sample(&c.m.shards[i%len(c.m.shards)], now)
		total += taken[i].bytes
	}
	slices.SortFunc(taken[:], func(a, b sample) int { return cmp.Compare(b.coldness, a.coldness) })
	wanted := total / coldShare
	for _, s := range taken {
		wanted -= s.bytes
		if wanted < 0 {
			return s.coldness
		}
	}
	// No evictable record was sampled. Later samples do better, because step marks the slabs that have none,
	// and sampling then skips them.
	return math.Inf(1)
}

func (c *cache) sample(s *shard, now int64) (out sample) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	_, data := s.arena.nextBlock(rand.IntN(1 << 30))
	c.eachEvictable(data, func(r record, u *usage) {
		out.bytes += r.size
		if rand.IntN(out.bytes) < r.size {
			out.coldness = c.coldness(&r, u, now)
		}
	})
	return out
}
