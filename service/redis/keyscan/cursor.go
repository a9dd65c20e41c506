package keyscan

import (
	"crypto/sha256"
	"encoding/binary"

	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/ring"
)

// Cursor is where a page starts. With neither a hash nor a fingerprint, it is the start of its partition. The zero
// value starts and ends a scan.
type Cursor struct {
	Partition int `json:"partition"`
	// Hash is the lowest peer.ScanHash of a page in hash order.
	Hash uint32 `json:"-"`
	// Fingerprint identifies the first key of a page in key order.
	Fingerprint uint64 `json:"fingerprint"`
}

// IsZero reports whether c starts or ends a scan.
func (c Cursor) IsZero() bool { return c == Cursor{} }

// position returns a cursor without a fingerprint as a position of node.ByPosition.
func (c Cursor) position() uint64 { return uint64(c.Hash)*ring.MaxPartitions + uint64(c.Partition) }

func cursorAt(position uint64) Cursor {
	return Cursor{Partition: int(position % ring.MaxPartitions), Hash: uint32(position / ring.MaxPartitions)}
}

// Place is a cursor with the stored key of its fingerprint, if it has one.
type Place struct {
	Cursor
	key string
}

func startOf(partition int) Place { return Place{Cursor: Cursor{Partition: partition}} }

// isAfter reports whether a scan at p has passed a stored key.
func (p Place) isAfter(partition int, stored []byte) bool {
	switch {
	case partition != p.Partition:
		return partition < p.Partition
	case p.Fingerprint != 0:
		return string(stored) < p.key
	}
	return peer.ScanHash(stored) < p.Hash
}

// Format converts between cursors and the integers that clients see. These stay below 2^53, because JavaScript and Lua
// keep them in a float64. On a cluster port, that holds for up to 31 shards of 4,096 partitions.
//
// The zero value is the format of the standalone port. From the lowest bit, it has 16 bits of partition, and then
// either 32 bits of hash, or 36 bits of fingerprint and shiftedBit.
//
// On a cluster port, the integer is (tag<<32 | hash or fingerprint) * Partitions + partition. The tag is Shard for a
// hash, and keyedTag for a fingerprint.
type Format struct {
	Shard      uint64 // It is the ID of the port's range of hash slots.
	Partitions uint64
}

const (
	hashBits = 32
	// Fingerprints of the standalone port are larger than any hash.
	firstFingerprint, endFingerprint = 1 << hashBits, 1 << 36
	// shiftedBit says that the partition is stored as its predecessor. Partition 0 has none, and lacks the bit. Cursors
	// pass between nodes during an upgrade, so their format must not change.
	shiftedBit = endFingerprint * ring.MaxPartitions
)

// keyedTag returns the ID of a shard in a cluster of a very different size. No other shard of this cluster has it.
func (f Format) keyedTag() uint64 {
	const smallIDs = 1 << 9 // These fit a float64.
	if f.Shard < smallIDs {
		return f.Shard ^ (smallIDs / 2)
	}
	return f.Shard ^ (1 << 19)
}

// placeOf returns the place of a stored key in key order. Its fingerprint is never 0.
func (f Format) placeOf(partition int, stored []byte) Place {
	sum := sha256.Sum256(stored)
	bits := binary.BigEndian.Uint64(sum[:])
	fingerprint := firstFingerprint + bits%(endFingerprint-firstFingerprint)
	if f.Shard != 0 {
		fingerprint = max(1, bits>>hashBits)
	}
	return Place{Cursor{Partition: partition, Fingerprint: fingerprint}, string(stored)}
}

// Encode returns the integer of a cursor.
func (f Format) Encode(c Cursor) uint64 {
	partition := uint64(c.Partition)
	switch {
	case c.IsZero():
		return 0
	case f.Shard != 0 && c.Fingerprint == 0:
		return (f.Shard<<hashBits|uint64(c.Hash))*f.Partitions + partition
	case f.Shard != 0:
		return (f.keyedTag()<<hashBits|c.Fingerprint)*f.Partitions + partition
	case c.Fingerprint == 0:
		return c.position()
	case partition == 0:
		return c.Fingerprint * ring.MaxPartitions
	}
	return shiftedBit + c.Fingerprint*ring.MaxPartitions + partition - 1
}

// Decode is the inverse of Encode. It returns false for the cursor of another shard.
func (f Format) Decode(n uint64) (Cursor, bool) {
	if f.Shard == 0 || n == 0 {
		return decodeStandalone(n), true
	}
	partition := int(n % f.Partitions)
	tagged := n / f.Partitions
	value := uint32(tagged)
	switch tagged >> hashBits {
	case f.Shard:
		return Cursor{Partition: partition, Hash: value}, true
	case f.keyedTag():
		return Cursor{Partition: partition, Fingerprint: uint64(value)}, true
	}
	return Cursor{}, false
}

// decodeStandalone accepts any integer, as Redis does.
func decodeStandalone(n uint64) Cursor {
	value := n / ring.MaxPartitions % endFingerprint
	if value < firstFingerprint {
		return cursorAt(n)
	}
	partition := int(n % ring.MaxPartitions)
	if n&shiftedBit != 0 {
		partition = min(partition+1, ring.MaxPartitions-1)
	}
	return Cursor{Partition: partition, Fingerprint: value}
}
