package memorykv

import (
	"slices"
	"unsafe"
)

const (
	tableBytes  = int(unsafe.Sizeof(table{}) + unsafe.Sizeof(shard{}.expiring[0]))
	bucketBytes = int(unsafe.Sizeof(bucket{}))
	cacheLine   = bucketBytes
)

// slot points to a record. Its upper 32 bits are the key's hash, called the tag, and its lower 32 bits are
// the record's location. 0 is an empty slot.
type slot uint64

func newSlot(tag uint32, l location) slot { return slot(tag)<<32 | slot(l) }
func (s slot) tag() uint32                { return uint32(s >> 32) }
func (s slot) loc() location              { return location(s) }

// bucket is a group of slots that fills one CPU cache line. Used slots come first. The allocator aligns
// arrays of buckets to cache lines.
type bucket [8]slot

// table is the index of one partition: a hash table with linear probing over buckets. If a slot's home bucket
// is full, the slot goes into the next bucket that has space. So all buckets from a slot's home up to, but
// not including, its actual bucket are full.
type table struct {
	first *bucket // the start of the bucket array
	n     uint32  // number of buckets, which need not be a power of two
	used  uint32  // number of occupied slots
}

// buckets returns all the buckets.
func (t *table) buckets() []bucket { return unsafe.Slice(t.first, t.n) }

// setBuckets replaces all the buckets.
func (t *table) setBuckets(b []bucket) {
	t.first = unsafe.SliceData(b)
	t.n = uint32(len(b))
}

// home returns the index of the bucket at which probing for tag starts.
func (t *table) home(tag uint32) int {
	return int(uint64(tag) * uint64(t.n) >> 32)
}

// homeBucket returns the bucket at which probing for tag starts, or nil if the table has no buckets.
func (t *table) homeBucket(tag uint32) *bucket {
	if t.n == 0 {
		return nil
	}
	return &t.buckets()[t.home(tag)]
}

// after returns the index of the bucket to probe after bucket i, wrapping around at the end.
func (t *table) after(i int) int {
	i++
	if i < int(t.n) {
		return i
	}
	return 0
}

// find returns the slot of key, or nil if the key is not in the table.
func (t *table) find(a *arena, tag uint32, key []byte) *slot {
	if t.n == 0 {
		return nil
	}
	for i := t.home(tag); ; i = t.after(i) {
		b := &t.buckets()[i]
		for j, s := range b {
			if s == 0 {
				return nil
			}
			if s.tag() == tag && keyEquals(a.at(s.loc()), key) {
				return &b[j]
			}
		}
	}
}

// slotOf returns the slot with the given tag and location, which must exist.
func (t *table) slotOf(tag uint32, l location) *slot {
	for i := t.home(tag); ; i = t.after(i) {
		b := &t.buckets()[i]
		if j := slices.Index(b[:], newSlot(tag, l)); j >= 0 {
			return &b[j]
		}
	}
}

// insert adds s to the table, which must have an empty slot.
func (t *table) insert(s slot) {
	for i := t.home(s.tag()); ; i = t.after(i) {
		b := &t.buckets()[i]
		if j := slices.Index(b[:], 0); j >= 0 {
			b[j] = s
			return
		}
	}
}

// remove deletes s from bucket i. It fills the hole with a slot that had overflowed past that bucket, if any,
// because find stops at the first empty slot.
func (t *table) remove(i int, s slot) {
	for {
		hole := &t.buckets()[i]
		last := len(bucket{}) - 1
		for hole[last] == 0 {
			last--
		}
		j := slices.Index(hole[:], s)
		hole[j], hole[last] = hole[last], 0
		if last < len(bucket{})-1 {
			return // The bucket was not full, so no slot has overflowed past it.
		}
		from, moved := t.overflowed(i)
		if moved == 0 {
			return
		}
		hole[last] = moved
		i = from
		s = moved
	}
}

// overflowed finds a slot that was placed in a later bucket because bucket i was full. It returns that later
// bucket's index and the slot, or a zero slot if there is none.
func (t *table) overflowed(i int) (at int, s slot) {
	for j, n := t.after(i), 1; n < int(t.n); j, n = t.after(j), n+1 {
		for _, s := range t.buckets()[j] {
			if s == 0 {
				return 0, 0
			}
			if t.distance(t.home(s.tag()), j) >= n {
				return j, s
			}
		}
	}
	return 0, 0
}

// distance returns the number of probing steps from one bucket to another, wrapping around at the end.
func (t *table) distance(from, to int) int {
	if to < from {
		to += int(t.n)
	}
	return to - from
}

// bucketOf returns the index of the bucket that contains s.
func (t *table) bucketOf(s slot) int {
	for i := t.home(s.tag()); ; i = t.after(i) {
		if slices.Contains(t.buckets()[i][:], s) {
			return i
		}
	}
}

// full reports whether the table should grow before another slot is inserted. The maximum load factor is 7/8,
// at which few slots overflow their home bucket.
func (t *table) full() bool { return int(t.used)+1 > int(t.n)*7 }

// growth returns roughly how many bytes the table must allocate before another slot can be inserted.
func (t *table) growth() int {
	if !t.full() {
		return 0
	}
	return (int(t.n)/4 + 1) * bucketBytes
}

// grow enlarges the table by a quarter, and returns the number of bytes added.
func (t *table) grow(huge *huge) int64 {
	old := t.buckets()
	larger := make([]bucket, len(old)+len(old)/4+1)
	huge.note(unsafe.Pointer(&larger[0])) // Request huge pages before the memory is first written.
	t.setBuckets(larger)
	for i := range old {
		for _, s := range old[i] {
			if s != 0 {
				t.insert(s)
			}
		}
	}
	return int64((len(larger) - len(old)) * bucketBytes)
}
