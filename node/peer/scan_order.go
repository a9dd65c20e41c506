package peer

import "github.com/cespare/xxhash/v2"

// ScanOrder selects which entries a scan returns first. Its values are part of the protocol.
type ScanOrder uint8

const (
	// ByPartition is the order of (partition, key).
	ByPartition ScanOrder = 0
	// ByKey selects the smallest keys of all partitions scanned; see ScanPage.Bound. They are still
	// returned in the order of (partition, key).
	ByKey ScanOrder = 1
	// ByHash is ByPartition with the key's ScanHash, big-endian, in front of every key in From,
	// NextFrom and the entries. A position in this order fits into an integer.
	ByHash ScanOrder = 2
)

// ScanHashSize is the length of an encoded ScanHash.
const ScanHashSize = 4

// ScanHash orders the keys of a partition for ByHash.
func ScanHash(key []byte) uint32 { return uint32(xxhash.Sum64(key) >> 32) }

// Key returns the stored key, given the key of an entry in a page of this order.
func (o ScanOrder) Key(key []byte) []byte {
	if o == ByHash {
		return key[min(ScanHashSize, len(key)):]
	}
	return key
}
