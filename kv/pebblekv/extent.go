package pebblekv

import (
	"bytes"
	"slices"
	"sort"

	"github.com/cockroachdb/pebble/v2"
)

// extent describes which parts of the database need repair. The parts are the metadata, the expiry index, each
// partition, the derived records, and the records of claims. Their key ranges cover each table without gaps, so the extent
// of a bad block includes every key at which Pebble would seek into that block to split its table.
type extent struct {
	// Metadata selects the counts and the metadata, and Expiry selects the expiry index.
	Metadata bool `json:"metadata,omitempty"`
	Expiry   bool `json:"expiry,omitempty"`
	// Derived selects all summaries and the other indexes.
	Derived bool `json:"derived,omitempty"`
	// Claims selects the records of claims.
	Claims bool `json:"claims,omitempty"`
	// Closed lists the affected partitions in ascending order. The slice is never modified.
	Closed []int `json:"closed,omitempty"`
}

var (
	metadataSpan = pebble.KeyRange{Start: []byte{0}, End: []byte{prefixExpiry}}
	expirySpan   = pebble.KeyRange{Start: []byte{prefixExpiry}, End: []byte{prefixEntries}}
)

func partitionSpan(partition int) pebble.KeyRange {
	span := pebble.KeyRange{Start: appendEntryKey(nil, partition, nil), End: partitionEnd(partition)}
	if partition == 0 {
		span.Start = expirySpan.End
	}
	return span
}

// extentOf returns the parts of the database that overlap the inclusive key range from first to last.
func (c *config) extentOf(first, last []byte) extent {
	if bytes.Compare(first, last) > 0 {
		return extent{}
	}
	overlaps := func(span pebble.KeyRange) bool {
		return bytes.Compare(span.Start, last) <= 0 && bytes.Compare(first, span.End) < 0
	}
	x := extent{Metadata: overlaps(metadataSpan), Expiry: overlaps(expirySpan), Derived: overlaps(c.derivedSpan()), Claims: overlaps(claimSpan)}
	p := sort.Search(c.partitions, func(p int) bool { return bytes.Compare(first, partitionSpan(p).End) < 0 })
	for ; p < c.partitions && overlaps(partitionSpan(p)); p++ {
		x.Closed = append(x.Closed, p)
	}
	return x
}

func (c *config) allPartitions() []int {
	return c.extentOf([]byte{prefixEntries}, []byte{prefixEntries + 1}).Closed
}

func (x extent) empty() bool {
	return !x.Metadata && !x.Expiry && !x.Derived && !x.Claims && len(x.Closed) == 0
}

func (x extent) union(other extent) extent {
	partitions := slices.Concat(x.Closed, other.Closed)
	slices.Sort(partitions)
	return extent{
		Metadata: x.Metadata || other.Metadata,
		Expiry:   x.Expiry || other.Expiry,
		Derived:  x.Derived || other.Derived,
		Claims:   x.Claims || other.Claims,
		Closed:   slices.Compact(partitions),
	}
}

// without returns a copy of x that omits the given partitions, which must be in ascending order.
func (x extent) without(partitions []int) extent {
	x.Closed = slices.DeleteFunc(slices.Clone(x.Closed), func(p int) bool {
		_, found := slices.BinarySearch(partitions, p)
		return found
	})
	return x
}

func (x extent) contains(other extent) bool {
	hasUnits := (x.Metadata || !other.Metadata) && (x.Expiry || !other.Expiry) && (x.Derived || !other.Derived) && (x.Claims || !other.Claims)
	return hasUnits && len(other.without(x.Closed).Closed) == 0
}

// spans returns the Pebble key ranges of x, with adjacent ranges merged.
func (c *config) spans(x extent) (spans []pebble.KeyRange) {
	add := func(span pebble.KeyRange) {
		if last := len(spans) - 1; last >= 0 && bytes.Equal(spans[last].End, span.Start) {
			spans[last].End = span.End
		} else {
			spans = append(spans, span)
		}
	}
	if x.Metadata {
		add(metadataSpan)
	}
	if x.Expiry {
		add(expirySpan)
	}
	for _, p := range x.Closed {
		add(partitionSpan(p))
	}
	if x.Derived {
		add(c.derivedSpan())
	}
	if x.Claims {
		add(claimSpan)
	}
	return spans
}
