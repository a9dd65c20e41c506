package kv

import (
	"bytes"
	"context"
	"slices"
)

// RangeScanner is a Scanner that is faster if it knows where a scan ends.
type RangeScanner interface {
	// ScanRange visits the partition's entries with from <= key < end, with the same guarantees as Scan. An
	// empty end means no limit.
	ScanRange(ctx context.Context, partition int, from, end []byte, visit func(*Entry) bool) error
}

// ScanRange visits the partition's entries with from <= key < end. An empty end means no limit. It uses
// [RangeScanner] if s implements it, and otherwise stops a plain Scan at end.
func ScanRange(ctx context.Context, s Scanner, partition int, from, end []byte, visit func(*Entry) bool) error {
	if len(end) == 0 {
		return s.Scan(ctx, partition, from, visit)
	}
	if ranged, ok := s.(RangeScanner); ok {
		return ranged.ScanRange(ctx, partition, from, end, visit)
	}
	return s.Scan(ctx, partition, from, func(e *Entry) bool { return Before(e.Key, end) && visit(e) })
}

// Before reports whether key sorts before the end of a range. An empty end means no limit.
func Before(key, end []byte) bool { return len(end) == 0 || bytes.Compare(key, end) < 0 }

// Range is the keys from Start up to, but not including, End. An empty End means no limit.
type Range struct{ Start, End []byte }

// PrefixRange returns the range of all keys that start with prefix.
func PrefixRange(prefix []byte) Range {
	for i, b := range slices.Backward(prefix) {
		if b != 0xff {
			return Range{prefix, append(prefix[:i:i], b+1)}
		}
	}
	return Range{Start: prefix}
}

// Intersect returns the keys that are in both ranges.
func (r Range) Intersect(other Range) Range {
	if bytes.Compare(other.Start, r.Start) > 0 {
		r.Start = other.Start
	}
	if len(other.End) > 0 && Before(other.End, r.End) {
		r.End = other.End
	}
	return r
}

// Ranges is a set of keys, represented as sorted, disjoint and non-empty ranges.
type Ranges []Range

// Seek returns the smallest key in the set that is >= key, or false if there is none.
func (rs Ranges) Seek(key []byte) ([]byte, bool) {
	for _, r := range rs {
		if bytes.Compare(key, r.Start) < 0 {
			return r.Start, true
		}
		if Before(key, r.End) {
			return key, true
		}
	}
	return nil, false
}

// Contains reports whether key is in the set.
func (rs Ranges) Contains(key []byte) bool {
	next, ok := rs.Seek(key)
	return ok && bytes.Equal(next, key)
}

// Intersect returns the keys of the set that are in limit. It drops empty ranges.
func (rs Ranges) Intersect(limit Range) (out Ranges) {
	for _, r := range rs {
		r = r.Intersect(limit)
		if Before(r.Start, r.End) {
			out = append(out, r)
		}
	}
	return out
}
