package memorykv

import (
	"slices"
	"sync/atomic"
	"unsafe"
)

const (
	slabBits = 15
	// slabSize is the size of a slab in bytes. Slabs should be small, because each shard has a partly filled
	// one and compacts a whole slab at a time. But they must be large enough that the pointers to all of them
	// stay in the CPU cache.
	slabSize = 1 << slabBits
	// maxShared is the size of the largest record that is stored in a slab. A larger record gets its own
	// allocation.
	maxShared = slabSize / 8
	// maxSlabs limits the number of slabs in an arena. A slab number has 16 bits, and number 0 is unused.
	maxSlabs = 1 << (31 - slabBits)
	// slabBytes is the memory used by a slab, including overhead. ownBytes is the overhead of a record that
	// has its own allocation.
	slabBytes = slabSize + 24
	ownBytes  = 64
)

// location is the address of a record in an arena. If ownBit is set, the other bits are an index into
// arena.owns. Otherwise they are a slab number and an offset in that slab. 0 is not a valid location.
type location uint32

const ownBit location = 1 << 31

func (l location) slab() int   { return int(l >> slabBits) }
func (l location) offset() int { return int(l & (slabSize - 1)) }
func (l location) isOwn() bool { return l&ownBit != 0 }
func (l location) own() int    { return int(l &^ ownBit) }

func newLocation(slab, offset int) location { return location(slab<<slabBits | offset) }

// slab is a block of memory that holds several small records.
type slab [slabSize]byte

// fill tracks how much of a slab is in use.
type fill struct {
	used   uint16 // bytes occupied by records and filler, from the start of the slab
	live   uint16 // bytes of records that have not been replaced or removed
	pinned bool   // eviction has found no evictable record here
}

// dead returns the number of bytes that compacting the slab would reclaim.
func (f fill) dead() int { return int(f.used - f.live) }

// arena allocates the memory for a shard's records. It is guarded by the shard's lock.
//
// New records are appended to the head slab. A replaced record is marked dead in place, and a slab is freed
// as soon as it has no live records. When the arena has too many dead bytes, the slab with the most is
// evacuated: its live records are moved to the head slab.
type arena struct {
	slabs []*slab // indexed by slab number; nil for a freed slab
	fills []fill  // the usage of each slab
	free  []int   // numbers of freed slabs, for reuse
	head  int     // the slab that new records are appended to, or 0 if there is none
	live  int     // total live bytes in all slabs
	dead  int     // total dead bytes in all slabs

	owns     [][]byte // large records, each in its own allocation
	freeOwns []int    // free indices in owns, for reuse

	resident *atomic.Int64 // the store's count of allocated bytes
	huge     *huge         // requests huge pages; shared by all shards
}

// at returns the memory from l to the end of its slab, or the whole record if it has its own allocation.
func (a *arena) at(l location) []byte {
	if l.isOwn() {
		return a.owns[l.own()]
	}
	return a.slabs[l.slab()][l.offset():]
}

// headRoom returns the free bytes of the head slab.
func (a *arena) headRoom() int {
	if a.head == 0 {
		return 0
	}
	return slabSize - int(a.fills[a.head].used)
}

// growth returns how many bytes the arena must allocate to hold one more record of the given size.
func (a *arena) growth(size int) int {
	switch {
	case size > maxShared && a.head == 0:
		return size + ownBytes + slabBytes
	case size > maxShared:
		return size + ownBytes
	case size > a.headRoom():
		return slabBytes
	}
	return 0
}

// alloc reserves size bytes for a record, and counts them as live. ok is false if the arena has run out of
// addressable locations.
func (a *arena) alloc(size int) (l location, room []byte, ok bool) {
	if size > maxShared {
		return a.allocOwn(size)
	}
	if size > a.headRoom() && !a.newHead() {
		return 0, nil, false
	}
	f := &a.fills[a.head]
	l = newLocation(a.head, int(f.used))
	f.used += uint16(size)
	f.live += uint16(size)
	a.live += size
	return l, a.at(l), true
}

// newHead allocates a slab and makes it the head. It returns false if all slab numbers are in use.
func (a *arena) newHead() bool {
	if len(a.slabs) == 0 {
		a.slabs = make([]*slab, 1, 4)
		a.fills = make([]fill, 1, 4)
	}
	id := len(a.slabs)
	switch n := len(a.free); {
	case n > 0:
		id = a.free[n-1]
		a.free = a.free[:n-1]
	case id < maxSlabs:
		a.slabs = append(a.slabs, nil)
		a.fills = append(a.fills, fill{})
	default:
		return false
	}
	a.slabs[id] = new(slab)
	a.huge.note(unsafe.Pointer(a.slabs[id]))
	a.resident.Add(slabBytes)
	old := a.head
	a.head = id
	if old != 0 {
		a.releaseEmpty(old)
	}
	return true
}

// allocOwn gives a large record its own allocation. It also makes sure that the arena has a slab, so that
// there is space for the record's tombstone when the store is full.
func (a *arena) allocOwn(size int) (l location, room []byte, ok bool) {
	if a.head == 0 && !a.newHead() {
		return 0, nil, false
	}
	id := len(a.owns)
	switch n := len(a.freeOwns); {
	case n > 0:
		id = a.freeOwns[n-1]
		a.freeOwns = a.freeOwns[:n-1]
	case location(id) < ownBit:
		a.owns = append(a.owns, nil)
	default:
		return 0, nil, false
	}
	// Grow rounds the capacity up to the allocator's size class, so cap is the memory really used.
	a.owns[id] = slices.Grow[[]byte](nil, size)[:size]
	a.resident.Add(int64(cap(a.owns[id]) + ownBytes))
	return ownBit | location(id), a.owns[id], true
}

// kill frees the record of the given size at l. A record in a slab is marked dead, and the slab is released
// if that was its last live record.
func (a *arena) kill(l location, size int) {
	if l.isOwn() {
		a.resident.Add(-int64(a.ownSize(l)))
		a.owns[l.own()] = nil
		a.freeOwns = append(a.freeOwns, l.own())
		return
	}
	a.at(l)[0] |= flagDead
	a.shrink(l, size)
	a.releaseEmpty(l.slab())
}

// shrink counts n live bytes of the slab at l as dead; n may be negative.
func (a *arena) shrink(l location, n int) {
	f := &a.fills[l.slab()]
	f.live = uint16(int(f.live) - n)
	a.live -= n
	a.dead += n
}

// releaseEmpty frees a slab if it has no live records. The head slab is reset for reuse instead.
func (a *arena) releaseEmpty(id int) {
	if a.fills[id].live > 0 {
		return
	}
	a.dead -= a.fills[id].dead()
	a.fills[id] = fill{}
	if id == a.head {
		return
	}
	a.slabs[id] = nil
	a.free = append(a.free, id)
	a.resident.Add(-slabBytes)
}

// roomAt returns the space available for overwriting the record of the given size at l. That includes the
// space left over if the record has shrunk before.
func (a *arena) roomAt(l location, size int) int {
	if l.isOwn() {
		return cap(a.owns[l.own()])
	}
	if end := l.offset() + size; end < int(a.fills[l.slab()].used) {
		return size + fillerSize(a.slabs[l.slab()][end:])
	}
	return size
}

// rewrite overwrites the record of size old at l with r. room is the space available there, and r must fit in it.
func (a *arena) rewrite(l location, old, room int, r *draft) {
	if l.isOwn() {
		a.owns[l.own()] = a.owns[l.own()][:r.size]
		r.write(a.at(l))
		return
	}
	b := a.at(l)[:room]
	r.write(b)
	fillUp(b[r.size:])
	a.shrink(l, old-r.size)
}

// suits reports whether a record of the given size should overwrite the one of size old at l, instead of being
// stored elsewhere. It must fit, and if l has its own allocation, it must waste less than an eighth of it.
func (a *arena) suits(l location, old, size int) bool {
	room := a.roomAt(l, old)
	return size <= room && (!l.isOwn() || size > room-room/8)
}

// ownSize returns the memory used by the record at l if it has its own allocation, or 0 if it is in a slab.
func (a *arena) ownSize(l location) int {
	if !l.isOwn() {
		return 0
	}
	return cap(a.owns[l.own()]) + ownBytes
}

// wasteful reports whether the arena needs compaction, which is when its dead bytes exceed one slab plus a
// quarter of its live bytes.
func (a *arena) wasteful() bool { return a.dead > a.live/4+slabSize }

// victim returns the number of the slab with the most dead bytes, or 0 if no slab has any.
func (a *arena) victim() int {
	best := 0
	for id, f := range a.fills {
		if f.dead() > a.fills[best].dead() {
			best = id
		}
	}
	return best
}
