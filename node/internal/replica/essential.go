package replica

import (
	"bytes"
	"context"
	"errors"

	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/internal/vocab/sizing"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/attempt"
	"github.com/thunderdb/thunderdb/node/topology"
)

// applyEssential retries the essential writes that failed with kv.ErrFull, and lets them use the store's reserved
// space. The head record of a transaction journal is accepted even if that reserve is exhausted. The caller holds
// latch.
func (r *Replica) applyEssential(ctx context.Context, ops []kv.Op, results []kv.Result) {
	r.applyRefused(ctx, sizing.AllowHeadroom, func(op *kv.Op) bool { return r.essential(ctx, op) }, ops, results)
	r.applyRefused(ctx, sizing.RequireWrite, isJournalHead, ops, results)
}

func isJournalHead(op *kv.Op) bool {
	id, name := namespace.Split(op.Key)
	return id == namespace.Internal && bytes.HasPrefix(name, []byte(claim.HeadName))
}

// applyRefused retries the selected operations that failed with kv.ErrFull. mark wraps the context to relax the
// store's space limit.
func (r *Replica) applyRefused(
	ctx context.Context, mark func(context.Context) context.Context, selected func(*kv.Op) bool, ops []kv.Op, results []kv.Result,
) {
	var refused []int
	for i := range results {
		if results[i].Err != nil && errors.Is(results[i].Err, kv.ErrFull) && selected(&ops[i]) {
			refused = append(refused, i)
		}
	}
	applySome(ops, results, refused, func(ops []kv.Op, results []kv.Result) { r.applyLatched(mark(ctx), ops, results, 0) })
}

// essential reports whether a write may use the reserved space of a full store. One of these must hold:
//
//   - It belongs to a transaction or to urgent tombstone collection.
//   - It records the migration of an older store, before which no client can free space.
//   - It rewrites an entry with a new timestamp, in a store that evicts. That completes a write which only a
//     minority has stored. Once all replicas refuse a write, the transaction executor evicts large collections.
//   - It is an update that shrinks its value. If only one store refused a pop, no other replica might make up for it.
func (r *Replica) essential(ctx context.Context, op *kv.Op) bool {
	if claim.Essential(&op.Entry) || string(op.Tag) == attempt.Headroom || bytes.Equal(op.Key, namespace.LegacyRecord()) {
		return true
	}
	if len(op.Tag) == 0 {
		return false
	}
	switch attempt.Kind(op.Tag[0]) {
	case attempt.Restamp:
		return r.cache != nil
	case attempt.Derived:
		old, err := r.store.Get(ctx, op.Key, nil)
		return err == nil && len(op.Value) < len(old.Value)
	}
	return false
}

// writesMovedPartition reports whether ops would write to a partition that this node no longer replicates, on behalf of an
// urgent tombstone collection that started during a rebalance.
func writesMovedPartition(s *topology.State, ops []kv.Op) bool {
	for i := range ops {
		if string(ops[i].Tag) == attempt.Headroom && s.Settled() && (s.Self < 0 || !s.Ring.Holds(s.Ring.Partition(ops[i].Key), s.Self)) {
			return true
		}
	}
	return false
}
