package pebblekv

import (
	"bytes"
	"context"
	"slices"

	"github.com/cockroachdb/pebble/v2"
)

const (
	// reclaimParts is the number of key ranges at whose boundaries SSTables are split. Otherwise overlapping
	// tables could chain into one compaction that is too large for a small disk.
	reclaimParts = 16
	// One compaction step selects tables with a total size of 1/stepShare of the reserve. Pebble adds the
	// tables that overlap the edges of that range.
	stepShare = 32
)

// partStart returns the lower bound of one of the reclaimParts key ranges.
func (c *config) partStart(part int) []byte {
	return appendEntryKey(nil, c.partitions*part/reclaimParts, nil)
}

// endOfPart is a [pebble.SpanPolicyFunc] that splits SSTables at the boundaries of the reclaimParts key ranges,
// before the derived records, and before the records of claims.
func (c *config) endOfPart(first []byte) (_ pebble.SpanPolicy, end []byte, _ error) {
	for part := 1; part < reclaimParts; part++ {
		end = c.partStart(part)
		if bytes.Compare(first, end) < 0 {
			return pebble.SpanPolicy{}, end, nil
		}
	}
	if bytes.Compare(first, derivedKeys.Start) < 0 {
		return pebble.SpanPolicy{}, derivedKeys.Start, nil
	}
	if bytes.Compare(first, claimSpan.Start) < 0 {
		return pebble.SpanPolicy{}, claimSpan.Start, nil
	}
	return pebble.SpanPolicy{}, nil, nil
}

// reclaimPlan divides the database's current SSTables into key ranges that are compacted one at a time.
type reclaimPlan struct {
	steps  []pebble.KeyRange
	probes []pebble.KeyRange    // the ranges whose first entries are read to estimate garbage
	upper  []pebble.SSTableInfo // the tables above the lowest level
}

// plan flushes the memtables, which may hold the deletions, and divides all tables into steps.
func (r *reclaimer) plan(ctx context.Context) (reclaimPlan, error) {
	e := r.engine
	if err := e.flushMemTables(ctx); err != nil {
		return reclaimPlan{}, err
	}
	levels, err := e.db.SSTables()
	if err != nil {
		return reclaimPlan{}, err
	}
	tables := slices.Concat(levels...)
	return reclaimPlan{
		probes: probesOf(withoutDerived(tables)),
		steps:  e.reclaimSteps(tables, uint64(e.room.reserved()/stepShare)),
		upper:  slices.Concat(levels[:len(levels)-1]...),
	}, nil
}

// reclaimSteps divides the key space into ranges to compact one at a time. The tables that end in one range
// total about limit bytes, and all belong to the same one of the reclaimParts key ranges.
func (c *config) reclaimSteps(tables []pebble.SSTableInfo, limit uint64) (steps []pebble.KeyRange) {
	slices.SortFunc(tables, func(a, b pebble.SSTableInfo) int { return bytes.Compare(a.Largest.UserKey, b.Largest.UserKey) })
	start := []byte{0}
	size := uint64(0)
	for i := range tables {
		size += tables[i].Size
		last := tables[i].Largest.UserKey
		if i+1 < len(tables) {
			next := &tables[i+1]
			_, partEnd, _ := c.endOfPart(last)
			samePart := partEnd == nil || bytes.Compare(next.Largest.UserKey, partEnd) < 0
			fitsInStep := samePart && size+next.Size <= limit
			if fitsInStep || bytes.Equal(next.Largest.UserKey, last) {
				continue
			}
		}
		end := append(bytes.Clone(last), 0)
		steps = append(steps, pebble.KeyRange{Start: start, End: end})
		start = end
		size = 0
	}
	return steps
}
