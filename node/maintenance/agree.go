package maintenance

import (
	"context"
	"errors"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/thunderdb/thunderdb/internal/evict"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/antientropy"
	"github.com/thunderdb/thunderdb/node/replica"
)

// Two replicas agree below a GC threshold if each key has the same entry on both, or entries above
// the threshold on both. A newer entry matters because it may have replaced the only copy of an
// acknowledged value that the comparison could find.

// agreeing is a replica in such a comparison.
type agreeing struct {
	antientropy.Replica
	threshold func(partition int) uint64
}

// List makes all entries above the threshold equal, so that concurrent writes cause few repairs.
func (a agreeing) List(ctx context.Context, partition int, from []byte, values bool) ([]kv.Entry, []byte, error) {
	entries, next, err := a.Replica.List(ctx, partition, from, values)
	for i := range entries {
		if threshold := a.threshold(partition); !values && entries[i].Version.Time >= threshold {
			entries[i] = kv.Entry{Key: entries[i].Key, Version: kv.Version{Time: threshold, Node: 1}}
		}
	}
	return entries, next, err
}

// rewriting is the target of a repair. An entry that it rejects as too old is rewritten by a
// CASPaxos round, which also decides whether that entry is still current.
type rewriting struct {
	antientropy.Replica
	m         *Maintenance
	threshold func(partition int) uint64
	budget    *atomic.Int64 // of rewrites; nil: no limit
	// unverifiable, if not nil, is given the entries that have too few replicas left for a round.
	unverifiable func(ctx context.Context, e kv.Entry) error
}

// Apply implements [antientropy.Replica].
func (r rewriting) Apply(ctx context.Context, entries []kv.Entry) ([]kv.Version, error) {
	held, err := r.Replica.Apply(ctx, entries)
	if err != nil && !errors.Is(err, kv.ErrConflict) {
		return held, err
	}
	var rewrites errgroup.Group
	rewrites.SetLimit(restampsAtOnce)
	for i := range entries {
		e := &entries[i]
		threshold := r.threshold(r.m.partitionOf(e.Key))
		if e.Version.Time >= threshold || held[i].Compare(e.Version) >= 0 && !evict.IsFloor(held[i]) {
			continue
		}
		if held[i] = (kv.Version{}); r.budget != nil && r.budget.Add(-1) < 0 {
			continue
		}
		rewrites.Go(func() error {
			unverifiable, err := r.m.restamp(ctx, e.Key)
			if unverifiable && r.unverifiable != nil {
				unverifiable, err = false, r.unverifiable(ctx, *e)
			}
			if err == nil && !unverifiable {
				held[i] = kv.Version{Time: threshold}
			}
			return nil // the entry stays refused
		})
	}
	return held, errors.Join(err, rewrites.Wait())
}

// followed is a remote replica whose evictions this node follows. An entry that this node has
// evicted or rewritten as a result counts as replaced.
type followed struct {
	antientropy.Replica
	m *Maintenance
}

// Apply implements [antientropy.Replica].
func (f followed) Apply(ctx context.Context, entries []kv.Entry) ([]kv.Version, error) {
	held, err := f.Replica.Apply(ctx, entries)
	for i, v := range held {
		if e := &entries[i]; evict.IsFloor(v) && f.m.expendable(&rejection{*e, v}) {
			if failed := f.m.Replica.Evict(ctx, kv.Ref{Key: e.Key, Version: e.Version}); failed != nil {
				return held, failed
			}
			held[i] = kv.Version{Time: v.Time + 1}
		}
	}
	return held, err
}

// unchanged is a replica that is offered entries without being given them. It refuses the values
// below its GC threshold.
type unchanged struct {
	*replica.Remote
	m *Maintenance
}

// Apply implements [antientropy.Replica].
func (u unchanged) Apply(ctx context.Context, entries []kv.Entry) ([]kv.Version, error) {
	held := make([]kv.Version, len(entries))
	var refs []kv.Ref
	var at []int
	for i := range entries {
		e := &entries[i]
		if held[i] = e.Version; e.Version.Time < u.Thresholds[u.m.partitionOf(e.Key)] {
			refs, at = append(refs, kv.Ref{Key: e.Key}), append(at, i)
		}
	}
	if len(refs) == 0 {
		return held, nil
	}
	found := u.Versions(ctx, refs)
	for i := range found {
		held[at[i]] = found[i].Entry.Version
	}
	return held, failure(found)
}
