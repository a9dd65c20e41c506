package listing

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"strings"

	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/ring"
)

// place is the position of a listing in the order of (partition, key). It includes its key.
type place struct {
	partition int
	key       []byte
}

func placeOf(e *peer.ScanEntry) place { return place{e.Partition, e.Key} }

func (a place) compare(b place) int {
	if a.partition != b.partition {
		return cmp.Compare(a.partition, b.partition)
	}
	return bytes.Compare(a.key, b.key)
}

// seek returns the first place from a on that is in the ranges. A cursor is made of it, and so
// reveals nothing about other keys.
func (a place) seek(ranges kv.Ranges) place {
	if key, ok := ranges.Seek(a.key); ok {
		return place{a.partition, key}
	}
	return place{partition: a.partition + 1}
}

// position returns a place as an integer, rounded down. The start of a partition is its number.
func (a place) position(order peer.ScanOrder) uint64 {
	if order != peer.ByHash || len(a.key) < peer.ScanHashSize {
		return uint64(a.partition)
	}
	return uint64(binary.BigEndian.Uint32(a.key))*ring.MaxPartitions + uint64(a.partition)
}

// start returns where an unsorted page starts.
func (l *listing) start(partitions int) (place, error) {
	if l.Cursor != "" {
		return parseCursor(l.Cursor, partitions)
	}
	at := place{partition: min(max(l.From, int(l.Position%ring.MaxPartitions)), partitions)}
	if l.Order == peer.ByHash {
		at.key = binary.BigEndian.AppendUint32(nil, uint32(l.Position/ring.MaxPartitions))
	}
	return at, nil
}

// cursor encodes a place. Any node accepts the result.
func (a place) cursor() string { return namespace.FormatCursor(a.partition, a.key) }

func parseCursor(text string, partitions int) (place, error) {
	if text == "" {
		return place{}, nil
	}
	if strings.HasPrefix(text, namespace.SortedCursor) {
		return place{}, fmt.Errorf("%q is from a sorted listing, and this one is unsorted: %w", text, ErrBadCursor)
	}
	partition, key, ok := namespace.ParseCursor(text, partitions)
	if !ok {
		return place{}, fmt.Errorf("%q: %w", text, ErrBadCursor)
	}
	return place{partition, key}, nil
}

// sortedCursor encodes the bound at which a sorted listing continues. Any node accepts the result.
func sortedCursor(direction derived.Direction, bound []byte) string {
	return namespace.SortedCursor + direction.FormatBound(bound)
}

// parseSortedCursor returns the bound of a cursor, which is empty for the first page.
func parseSortedCursor(direction derived.Direction, cursor string) ([]byte, error) {
	if cursor == "" {
		return nil, nil
	}
	text, isSorted := strings.CutPrefix(cursor, namespace.SortedCursor)
	if !isSorted {
		return nil, fmt.Errorf("%q is not from a sorted listing: %w", cursor, ErrBadCursor)
	}
	bound, err := direction.ParseBound(text)
	if err != nil {
		return nil, fmt.Errorf("%q: %w: %w", cursor, ErrBadCursor, err)
	}
	return bound, nil
}
