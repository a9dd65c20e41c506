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

// A node whose clock was ahead writes versions from the future, which the other nodes' clocks do not follow. Flushes
// and blind writes take their time from those clocks, so they must know about such versions. A replica sees the ones
// that arrive while it runs, and searches its store once for those that an earlier process has stored.

// futureSearch is the state of that search.
type futureSearch struct {
	highest highestTime // of all entries found so far

	turn chan struct{} // held while searching; guards what follows
	next int           // the first partition that has not been searched
	// values has the highest time of each database's values. Tombstones need no flush.
	values FlushTimes
}

// HoldsFutureVersions reports whether this replica knows of a version that a new timestamp would not exceed.
func (r *Replica) HoldsFutureVersions() bool {
	highest := max(r.flushes.pause.highest.Load(), r.future.highest.Load())
	return highest > r.flushes.hlc.Last() && highest >= kv.Reading(r.flushes.hlc.Now())
}

// futureValues returns a time that covers the values which earlier processes have left in the databases of a flush,
// except those that the HLC covers.
func (r *Replica) futureValues(ctx context.Context, req *FlushRequest) (uint64, error) {
	times, err := r.searchFuture(ctx)
	if db := req.Database; db != nil && int(*db) < len(times) {
		return times[*db], err
	}
	return slices.Max(times[:]), err
}

// searchFuture completes the search, and returns its times of values. After an error, the next call continues it.
func (r *Replica) searchFuture(ctx context.Context) (FlushTimes, error) {
	s := r.future
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-ctx.Done():
		return FlushTimes{}, fmt.Errorf("%s is still checking the timestamps in its store: %w", r.name, ctx.Err())
	}
	scanner, ok := r.store.(kv.Scanner)
	if !ok {
		return FlushTimes{}, kv.ErrNoScan
	}
	recent := collector{index: derived.IndexOf(r.store), filter: derived.Filter{Since: r.flushes.hlc.Last() + 1}}
	for ; s.next < r.partitions; s.next++ {
		err := recent.scanByTime(ctx, scanner, s.next, nil, nil, s.note)
		if err != nil && !errors.Is(err, damage.ErrPartition) { // Its repair stores the entries again.
			return FlushTimes{}, fmt.Errorf("check the timestamps in the store of %s: %w", r.name, err)
		}
	}
	return s.values, nil
}

func (s *futureSearch) note(e *kv.Entry) bool {
	s.highest.raise(e.Version.Time)
	if db := namespace.Of(e.Key); db != namespace.Internal && !e.Deleted {
		s.values[db] = max(s.values[db], e.Version.Time)
	}
	return true
}
