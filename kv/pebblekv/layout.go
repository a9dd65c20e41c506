package pebblekv

import (
	"encoding/binary"
	"fmt"
	"sync"

	"github.com/thunderdb/thunderdb/kv"
)

// The layout of the Pebble keys, by their first byte. All numbers are big-endian, so that they sort bytewise:
//
//	1                                 counts of all entries, see counts
//	2 name                            metadata
//	3 expiry partition key            one for each live entry that expires;
//	                                  its value is the size of the entry's key and value
//	4 partition key                   the entries, encoded by kv.AppendEntry
//	5                                 the lineage of this and all later keys, see derived.go
//	5 partition key                   one for each timed entry, see isTimed
//	6 sequence                        the journal of the summaries, see package sums
//	7 to 9                            the change index, see index.go
//	10 and 11                         the key index, see keyindex.go
//	255 1 number                      the records of waiting claims, see claims_record.go
//
// A partition takes 4 bytes. An expiry takes 8, with its sign bit flipped. This layout is stored on disk, so
// changing it requires a new format version; see format.go.
const (
	prefixCounts    = 1
	prefixMeta      = 2
	prefixExpiry    = 3
	prefixEntries   = 4
	prefixDerived   = 5
	prefixSummaries = 6
	prefixClaims    = 255

	partitionSize = 4
	entryHeader   = 1 + partitionSize
	expiryHeader  = 1 + 8 + partitionSize
)

func appendEntryKey(dst []byte, partition int, key []byte) []byte {
	dst = append(dst, prefixEntries)
	dst = binary.BigEndian.AppendUint32(dst, uint32(partition))
	return append(dst, key...)
}

// appendExpiryTime appends the expiry index prefix for a time. It sorts before the keys of all entries that
// expire at that time or later.
func appendExpiryTime(dst []byte, expires int64) []byte {
	dst = append(dst, prefixExpiry)
	return binary.BigEndian.AppendUint64(dst, uint64(expires)^1<<63)
}

// expiryKey returns an entry's key in the expiry index.
func expiryKey(expires int64, partition int, key []byte) []byte {
	dst := appendExpiryTime(make([]byte, 0, expiryHeader+len(key)), expires)
	dst = binary.BigEndian.AppendUint32(dst, uint32(partition))
	return append(dst, key...)
}

// parseExpiryKey decodes a key of the expiry index. The returned key aliases data.
func parseExpiryKey(data []byte) (expires int64, partition int, key []byte, err error) {
	if len(data) < expiryHeader {
		return 0, 0, nil, fmt.Errorf("%w: a key of the expiry index has %d bytes", kv.ErrCorrupt, len(data))
	}
	expires = int64(binary.BigEndian.Uint64(data[1:]) ^ 1<<63)
	partition = int(binary.BigEndian.Uint32(data[9:]))
	return expires, partition, data[expiryHeader:], nil
}

// partitionEnd returns the exclusive upper bound of a partition's keys.
func partitionEnd(partition int) []byte {
	// This cannot overflow, because a store has at most 1<<31 partitions.
	return binary.BigEndian.AppendUint32([]byte{prefixEntries}, uint32(partition)+1)
}

func metaKey(name string) []byte { return append([]byte{prefixMeta}, name...) }

// scratch holds the reusable buffers of one lookup: for the Pebble key, and for the cached entry.
type scratch struct {
	key []byte
	row [maxRow]byte
}

var scratches = sync.Pool{New: func() any { return &scratch{key: make([]byte, 0, 128)} }}
