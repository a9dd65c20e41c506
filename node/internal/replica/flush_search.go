package replica

import (
	"context"

	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
)

// maxSearchBytes bounds the keys that a purge takes from the key index, at about 20,000 short ones. A larger
// database has several keys in most partitions, so a seek in each costs no more than their lookups.
const maxSearchBytes = 1 << 20

// flushSearch finds the entries of flushed databases. It avoids a seek in every partition if it can, because each
// may read a value of another database.
type flushSearch struct {
	store  kv.Scanner
	ranges kv.Ranges
	index  derived.KeyIndex
	// located, unless it is nil, has all keys in the ranges.
	located *locatedKeys
}

// newFlushSearch returns the search of the databases that have a flush time. It may miss later writes.
func (r *Replica) newFlushSearch(ctx context.Context, store kv.Scanner, times *FlushTimes) *flushSearch {
	s := &flushSearch{store: store, ranges: times.ranges(), index: derived.KeyIndexOf(r.store)}
	if s.index == nil {
		return s
	}
	found := &locatedKeys{byPartition: map[int][][]byte{}}
	err := s.index.ScanKeys(ctx, s.ranges, derived.Ascending, func(key []byte) bool {
		found.add(kv.Partition(key, r.partitions), key)
		return found.bytes <= maxSearchBytes
	})
	if err == nil && found.bytes <= maxSearchBytes { // If the store itself is failing, the scan of its partitions reports that.
		s.located = found
	}
	return s
}

// ranges returns the stored keys of the databases that have a flush time.
func (f *FlushTimes) ranges() (ranges kv.Ranges) {
	for db := namespace.ID(1); db < namespace.Databases; db++ {
		if f[db] != 0 {
			ranges = append(ranges, db.Ranges()...)
		}
	}
	if f[0] == 0 {
		return ranges
	}
	start, end := namespace.Gap()
	ranges = append(kv.Ranges{{End: start}}, ranges...)
	return append(ranges, kv.Range{Start: end})
}

// partition visits a partition's entries in the flushed databases, until visit returns false. They may have only their
// key and version. visit may call the store.
func (s *flushSearch) partition(ctx context.Context, p int, visit func(*kv.Entry) bool) error {
	if s.located == nil {
		return s.scan(ctx, p, visit)
	}
	for _, key := range s.located.byPartition[p] {
		var found *kv.Entry
		err := s.index.Lookup(ctx, key, false, func(e *kv.Entry, _ int) { found = &kv.Entry{Key: key, Version: e.Version} })
		if err != nil || (found != nil && !visit(found)) {
			return err
		}
	}
	return nil
}

// scan is like partition without the key index. It seeks over the entries between the ranges.
func (s *flushSearch) scan(ctx context.Context, p int, visit func(*kv.Entry) bool) error {
	from, more := s.ranges.Seek(nil)
	for more {
		more = false
		err := kv.ScanRange(ctx, s.store, p, from, s.ranges[len(s.ranges)-1].End, func(e *kv.Entry) bool {
			if s.ranges.Contains(e.Key) {
				return visit(e)
			}
			from, more = s.ranges.Seek(e.Key)
			return false
		})
		if err != nil {
			return err
		}
	}
	return nil
}
