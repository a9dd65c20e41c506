package replica

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/internal/vocab/damage"
	"github.com/thunderdb/thunderdb/kv"
)

// The saved bound on versions from the future never falls, even if their keys are deleted. A clock that was years ahead
// would therefore block flushes for years. So if the inherited bound would refuse a flush, and only then, the replica
// searches its store for the values that the flush has to cover.

// futureSearch is the state of that search. A process searches each partition at most once.
type futureSearch struct {
	turn chan struct{} // held while searching; guards what follows
	next int           // the first partition that has not been searched
	// values has the highest time of each database's values. Tombstones need no flush.
	values FlushTimes
}

// futureValues returns a time that covers the values which earlier processes have left in the databases of a flush,
// except those that the HLC covers.
func (r *Replica) futureValues(ctx context.Context, req *FlushRequest) (uint64, error) {
	bound := r.future.inherited
	if bound <= r.flushes.hlc.Last() || r.CheckFlushTime(bound) == nil {
		return bound, nil
	}
	return r.searchFuture(ctx, req)
}

// searchFuture continues the search, and returns the highest time of the values in the databases of a flush. Once one
// of them is too far ahead for a flush, it stops and returns the bound. After an error, the next call continues.
func (r *Replica) searchFuture(ctx context.Context, req *FlushRequest) (uint64, error) {
	s := r.search
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-ctx.Done():
		return 0, fmt.Errorf("%s is still checking the timestamps in its store: %w", r.name, ctx.Err())
	}
	scanner, ok := r.store.(kv.Scanner)
	if !ok {
		return 0, kv.ErrNoScan
	}
	recent := collector{index: derived.IndexOf(r.store), filter: derived.Filter{Since: r.flushes.hlc.Last() + 1}}
	for ; s.next < r.partitions; s.next++ {
		if r.CheckFlushTime(s.highest(req)) != nil {
			return max(s.highest(req), r.future.inherited), nil
		}
		err := recent.scanByTime(ctx, scanner, s.next, nil, nil, s.note)
		if err != nil && !errors.Is(err, damage.ErrPartition) { // Its repair stores the entries again.
			return 0, fmt.Errorf("check the timestamps in the store of %s: %w", r.name, err)
		}
	}
	return s.highest(req), nil
}

// highest returns the highest time of the values found so far in the databases of a flush.
func (s *futureSearch) highest(req *FlushRequest) uint64 {
	if db := req.Database; db != nil && int(*db) < len(s.values) {
		return s.values[*db]
	}
	return slices.Max(s.values[:])
}

func (s *futureSearch) note(e *kv.Entry) bool {
	if db := namespace.Of(e.Key); db != namespace.Internal && !e.Deleted {
		s.values[db] = max(s.values[db], e.Version.Time)
	}
	return true
}
