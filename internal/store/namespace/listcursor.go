package namespace

import (
	"encoding/base64"
	"encoding/binary"
)

// This file encodes the cursor of an unsorted listing: the partition and the stored key at which the next page
// starts. Every node and release accepts it.

// FormatCursor returns the cursor of a page that starts at key.
func FormatCursor(partition int, key []byte) string {
	raw := binary.AppendUvarint(nil, uint64(partition))
	return base64.RawURLEncoding.EncodeToString(append(raw, key...))
}

// ParseCursor is the inverse of FormatCursor. It rejects a partition above partitions, which stands for the end.
func ParseCursor(text string, partitions int) (partition int, key []byte, ok bool) {
	raw, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil {
		return 0, nil, false
	}
	p, n := binary.Uvarint(raw)
	if n <= 0 || p > uint64(partitions) {
		return 0, nil, false
	}
	return int(p), raw[n:], true
}

// SortedCursor starts the cursors of listings in key order. It is not in the alphabet of FormatCursor.
const SortedCursor = "~"
