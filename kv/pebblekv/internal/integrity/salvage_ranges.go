package integrity

import (
	"bytes"
	"context"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
)

// rangeDeletion deletes the writes to a range that have a lower sequence number.
type rangeDeletion struct {
	pebble.KeyRange
	seq pebble.SeqNum
}

type rangeDeletions []rangeDeletion

// readRangeDeletions returns those of a table in key order. There are none if their block is damaged.
func readRangeDeletions(t *Table) (all rangeDeletions, _ error) {
	iter, err := t.NewRawRangeDelIter(context.Background(), sstable.NoFragmentTransforms, sstable.NoReadEnv)
	if err != nil || iter == nil {
		return nil, unlessDamage(err)
	}
	defer iter.Close()
	span, err := iter.First()
	for ; span != nil; span, err = iter.Next() {
		if !span.Empty() {
			keys := pebble.KeyRange{Start: bytes.Clone(span.Start), End: bytes.Clone(span.End)}
			all = append(all, rangeDeletion{KeyRange: keys, seq: span.LargestSeqNum()})
		}
	}
	return all, unlessDamage(err)
}

// in returns the parts of the deletions that lie in a span.
func (all rangeDeletions) in(span pebble.KeyRange) (inside rangeDeletions) {
	for _, d := range all {
		d.KeyRange = intersection(d.KeyRange, span)
		if bytes.Compare(d.Start, d.End) < 0 {
			inside = append(inside, d)
		}
	}
	return inside
}

func (all rangeDeletions) deletes(w write) bool {
	return slices.ContainsFunc(all, func(d rangeDeletion) bool {
		return w.seq < d.seq && bytes.Compare(d.Start, w.key) <= 0 && bytes.Compare(w.key, d.End) < 0
	})
}

func intersection(a, b pebble.KeyRange) pebble.KeyRange {
	if bytes.Compare(b.Start, a.Start) > 0 {
		a.Start = b.Start
	}
	if bytes.Compare(b.End, a.End) < 0 {
		a.End = b.End
	}
	return a
}
