package node

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/claim"
	"github.com/thunderdb/thunderdb/internal/namespace"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/replica"
)

// AllDatabases selects every database in place of a database number.
const AllDatabases = -1

// databases returns the numbers that db selects, end excluded.
func databases(db int) (first, end namespace.ID, err error) {
	switch {
	case db == AllDatabases:
		return 0, namespace.Databases, nil
	case db < 0 || db >= namespace.Databases:
		return 0, 0, fmt.Errorf("database %d does not exist: want 0 to %d", db, namespace.Databases-1)
	}
	return namespace.ID(db), namespace.ID(db) + 1, nil
}

// storedRanges returns the stored keys that a request selects.
func storedRanges(req *ListRequest) (kv.Ranges, error) {
	first, end, err := databases(req.DB)
	if req.internal {
		first, end, err = namespace.Internal, namespace.Internal+1, nil
	}
	keys := kv.PrefixRange(req.Prefix).Intersect(kv.Range{Start: req.Start, End: req.End})
	var all kv.Ranges
	for db := first; db < end; db++ {
		whole := kv.Ranges{kv.PrefixRange(db.Key(nil))}
		if db == 0 {
			gapStart, gapEnd := namespace.Gap()
			whole = kv.Ranges{{End: gapStart}, {Start: gapEnd}}
		}
		wanted := kv.Range{Start: db.Key(keys.Start)}
		if len(keys.End) > 0 {
			wanted.End = db.Key(keys.End)
		}
		all = append(all, whole.Intersect(wanted)...)
	}
	slices.SortFunc(all, func(a, b kv.Range) int { return bytes.Compare(a.Start, b.Start) })
	return all, err
}

// checkFlushes returns ErrSince if a listing of changes would miss the deletions of a flush.
func checkFlushes(req *ListRequest, flushed *replica.FlushTimes) error {
	if req.Since == 0 {
		return nil
	}
	first, end, err := databases(req.DB)
	for db := first; db < end; db++ {
		if flushed[db] >= kv.Reading(req.Since) {
			at := kv.Version{Time: flushed[db]}.Wall().UTC().Format(time.RFC3339)
			return fmt.Errorf("%w: database %d was flushed at %s", ErrSince, db, at)
		}
	}
	return err
}

// listed converts an entry to its client's view.
func listed(e *peer.ScanEntry, order peer.ScanOrder) Listed {
	db, key := namespace.Split(order.Key(e.Key))
	out := Listed{Entry: e.Entry, Size: e.Size, DB: int(db), Position: place{e.Partition, e.Key}.position(order)}
	out.Key = key
	claim.Unwrap(&out.Entry)
	return out
}
