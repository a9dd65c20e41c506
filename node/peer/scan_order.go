package peer

import (
	"github.com/cespare/xxhash/v2"

	"github.com/thunderdb/thunderdb/internal/store/derived"
)

// ScanOrder selects which entries a scan returns first. Its values are part of the protocol.
type ScanOrder uint8

const (
	// ByPartition is the order of (partition, key).
	ByPartition ScanOrder = 0
	// ByKey selects the smallest keys of all partitions scanned; see ScanPage.Bound. They are still
	// returned in the order of (partition, key).
	ByKey ScanOrder = 1
	// ByHash orders entries by partition and then by [ScanHash], so that a cursor fits in an integer. Every key in
	// From, NextFrom and the entries is prefixed with its big-endian hash.
	ByHash ScanOrder = 2
	// ByKeyDescending is ByKey for the largest keys.
	ByKeyDescending ScanOrder = 3
)

// Sorted reports whether the order is that of the keys, in either direction.
func (o ScanOrder) Sorted() bool { return o == ByKey || o == ByKeyDescending }

// Direction returns the direction in which the order sorts keys.
func (o ScanOrder) Direction() derived.Direction {
	if o == ByKeyDescending {
		return derived.Descending
	}
	return derived.Ascending
}

// ScanHashSize is the length of an encoded ScanHash.
const ScanHashSize = 4

// ScanHash orders the keys of a partition for ByHash.
func ScanHash(key []byte) uint32 { return uint32(xxhash.Sum64(key) >> 32) }

// Key returns the stored key for a key from a scan page. It strips the hash prefix if the order is ByHash.
func (o ScanOrder) Key(key []byte) []byte {
	if o == ByHash {
		return key[min(ScanHashSize, len(key)):]
	}
	return key
}
