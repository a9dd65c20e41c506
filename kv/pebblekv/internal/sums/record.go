package sums

import (
	"encoding/binary"

	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
)

// operation is the first byte of an item in a record. A partition follows it, and then its own fields. Hashes are
// little-endian, and other numbers are signed varints.
type operation byte

const (
	opSet operation = 1 + iota
	opDrop
	opComplete
	opPosition

	// opChange is combined with the change's bucket, and with a flag for each optional part.
	opChange   operation = 0x80
	withCounts operation = 0x40
	withEnded  operation = 0x20
	bucketMask operation = derived.Buckets - 1
)

// Record is what one batch does to the summaries. The zero value is empty.
type Record struct {
	data   []byte
	begun  bool // It is between Begin and End.
	locked bool // End must unlock Book.writers.
}

func (r *Record) start(op operation, partition int) {
	r.data = append(r.data, byte(op))
	r.data = binary.AppendVarint(r.data, int64(partition))
}

// Drop says that all entries of a partition are removed. No other batch with its keys may be in progress.
func (r *Record) Drop(partition int) { r.start(opDrop, partition) }

// MarkComplete says that all partitions without a summary are empty.
func (r *Record) MarkComplete() { r.start(opComplete, 0) }

// SetPosition saves the partition at which verification continues.
func (r *Record) SetPosition(partition int) { r.start(opPosition, partition) }

// Add adds a change of one entry.
func (r *Record) Add(partition int, c derived.Change) {
	op := opChange | operation(c.Bucket)
	if c.Counts != (derived.Counts{}) {
		op |= withCounts
	}
	if c.Ended != 0 {
		op |= withEnded
	}
	r.start(op, partition)
	r.data = binary.LittleEndian.AppendUint64(r.data, c.Digest)
	r.data = binary.AppendVarint(r.data, c.Bytes)
	if op&withCounts != 0 {
		packed := uint16(c.Database)
		for _, count := range [...]int8{c.Claims, c.Timed, c.Expiring, c.Keys, c.Entries} {
			packed = packed<<2 | uint16(count+1)
		}
		r.data = binary.LittleEndian.AppendUint16(r.data, packed)
		r.data = binary.LittleEndian.AppendUint32(r.data, c.KeyHash)
	}
	if op&withEnded != 0 {
		r.data = binary.AppendVarint(r.data, c.Ended)
	}
}

func (d *decoder) change(op operation) derived.Change {
	c := derived.Change{Bucket: uint8(op & bucketMask)}
	c.Digest = binary.LittleEndian.Uint64(d.take(8))
	c.Bytes = d.varint()
	if op&withCounts != 0 {
		packed := binary.LittleEndian.Uint16(d.take(2))
		for _, count := range [...]*int8{&c.Entries, &c.Keys, &c.Expiring, &c.Timed, &c.Claims} {
			*count = int8(packed&3) - 1
			packed >>= 2
		}
		c.Database = d.database(byte(packed))
		c.KeyHash = binary.LittleEndian.Uint32(d.take(4))
	}
	if op&withEnded != 0 {
		c.Ended = d.varint()
	}
	return c
}

// set replaces a summary. Bit masks say which of its buckets and tallies are not zero.
func (r *Record) set(partition int, s *derived.Summary) {
	r.start(opSet, partition)
	for _, n := range [...]int64{s.Entries, s.Bytes, s.Timed, s.Claims, s.LatestEnded, used(s.Buckets[:]), used(s.Databases[:])} {
		r.data = binary.AppendVarint(r.data, n)
	}
	for _, sum := range s.Buckets {
		if sum != 0 {
			r.data = binary.LittleEndian.AppendUint64(r.data, sum)
		}
	}
	for _, tally := range &s.Databases {
		if tally != (derived.Tally{}) {
			r.data = binary.AppendVarint(r.data, tally.Keys)
			r.data = binary.AppendVarint(r.data, tally.Expiring)
			r.data = binary.LittleEndian.AppendUint32(r.data, tally.Hash)
		}
	}
}

// used returns a mask of the elements that are not zero.
func used[T comparable](elements []T) (mask int64) {
	var zero T
	for i, element := range elements {
		if element != zero {
			mask |= 1 << i
		}
	}
	return mask
}

func (d *decoder) summary() *derived.Summary {
	s := new(derived.Summary)
	var buckets, databases int64
	for _, n := range [...]*int64{&s.Entries, &s.Bytes, &s.Timed, &s.Claims, &s.LatestEnded, &buckets, &databases} {
		*n = d.varint()
	}
	for i := range s.Buckets {
		if buckets&(1<<i) != 0 {
			s.Buckets[i] = binary.LittleEndian.Uint64(d.take(8))
		}
	}
	for i := range s.Databases {
		if databases&(1<<i) != 0 {
			s.Databases[i].Keys = d.varint()
			s.Databases[i].Expiring = d.varint()
			s.Databases[i].Hash = binary.LittleEndian.Uint32(d.take(4))
		}
	}
	return s
}

// decoder reads the fields of a record. After a failure it returns zeros.
type decoder struct {
	rest   []byte
	failed bool
}

func (d *decoder) fail() { *d = decoder{failed: true} }

func (d *decoder) take(size int) []byte {
	if len(d.rest) < size {
		d.fail()
		return make([]byte, size)
	}
	field := d.rest[:size]
	d.rest = d.rest[size:]
	return field
}

func (d *decoder) varint() int64 {
	n, size := binary.Varint(d.rest)
	if size <= 0 {
		d.fail()
		return 0
	}
	d.rest = d.rest[size:]
	return n
}

func (d *decoder) database(number byte) namespace.ID {
	if namespace.ID(number) > namespace.Internal {
		d.fail()
		return 0
	}
	return namespace.ID(number)
}
