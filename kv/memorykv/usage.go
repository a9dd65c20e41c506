package memorykv

import (
	"encoding/binary"
	"math"

	"github.com/thunderdb/thunderdb/internal/evict"
)

// Age is measured in bytes written rather than in seconds, so that the policies behave the same
// at any load, and replicas that see the same requests choose nearly the same keys.
const (
	// ticksPerFill is how many ticks pass while new records with a total size of MaxBytes are written.
	ticksPerFill = 1024
	tickMask     = 1<<24 - 1
	// halfLife is the number of ticks after which hit counts are halved.
	halfLife = 8 * ticksPerFill
	// reuseWeight is how many times longer LRU keeps a key that has been read since it was created, so that a
	// burst of writes does not flush the working set.
	reuseWeight = 4
	// tombstoneWeight is how many times faster a tombstone ages than a value that was never read.
	tombstoneWeight = 16
)

// usage is the trailer of an evictable record: an 8-bit hit count and the 24-bit tick of the last access.
type usage [4]byte

// usageOf returns the access statistics of r, which was parsed from b, or nil if r is not evictable.
func usageOf(b []byte, r *record) *usage {
	if r.flags&flagUsage == 0 {
		return nil
	}
	return (*usage)(b[r.size-len(usage{}):])
}

func (c *cache) tick() uint32 { return uint32(c.added.Load()/(c.m.maxBytes/ticksPerFill)) & tickMask }

func (u *usage) set(now, hits uint32) {
	binary.LittleEndian.PutUint32(u[:], now<<8|min(hits, math.MaxUint8))
}

func (u *usage) touch(now uint32)      { u.set(now, u.hits(now)+1) }
func (u *usage) last() uint32          { return binary.LittleEndian.Uint32(u[:]) >> 8 }
func (u *usage) age(now uint32) uint32 { return (now - u.last()) & tickMask }
func (u *usage) hits(now uint32) uint32 {
	return uint32(u[0]) >> ((u.last()%halfLife + u.age(now)) / halfLife)
}

// coldness scores a record for eviction at now, in Unix milliseconds. The highest score is evicted first.
func (c *cache) coldness(r *record, u *usage, now int64) float64 {
	tick := c.tick()
	age := float64(u.age(tick))
	hits := float64(u.hits(tick))
	switch deleted := r.flags&flagDeleted != 0; {
	case r.expires != 0 && (deleted || r.expires <= now):
		return math.Inf(1)
	case c.policy == evict.VolatileTTL:
		return -float64(r.expires)
	case deleted:
		return age * tombstoneWeight
	case hits == 0:
		return age
	case c.policy == evict.AllKeysLFU:
		return age / (reuseWeight * (hits + 1) * (hits + 1))
	}
	return age / reuseWeight
}
