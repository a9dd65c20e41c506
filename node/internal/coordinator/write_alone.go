package coordinator

import (
	"context"
	"fmt"
	"sync"

	"github.com/thunderdb/thunderdb/internal/base/sizegate"
	"github.com/thunderdb/thunderdb/internal/vocab/opkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/topology"
)

// scratch is what a write needs for a moment, kept for reuse.
type scratch struct {
	value   []byte // receives the value that is replaced, which nobody wants
	ops     [1]kv.Op
	results [1]kv.Result
}

// maxScratch is the largest value buffer that is kept for reuse, in bytes.
const maxScratch = 64 << 10

var scratches = sync.Pool{New: func() any { return &scratch{value: make([]byte, 0, 4<<10)} }}

func (sc *scratch) free() {
	sc.ops[0], sc.results[0] = kv.Op{}, kv.Result{}
	if cap(sc.value) > maxScratch {
		sc.value = nil
	}
	scratches.Put(sc)
}

// writeAlone runs one operation that changes a key which nobody else holds.
func (n *Coordinator) writeAlone(ctx context.Context, s *topology.State, op *kv.Op) (result kv.Result) {
	err := n.admitValues(ctx, []kv.Op{*op}, func(expected int) error {
		result = n.writeUnlessStalled(ctx, s, op, expected)
		return result.Err
	})
	result.Err = err
	return result
}

// writeUnlessStalled is writeHere, but does not wait for a store that has stalled.
func (n *Coordinator) writeUnlessStalled(ctx context.Context, s *topology.State, op *kv.Op, expected int) kv.Result {
	if !n.Stall.MayStall {
		return n.writeHere(ctx, s, op, expected)
	}
	if err := n.Stall.Stalled(); err != nil {
		return kv.Result{Err: peer.NotSent(fmt.Errorf("%s: %w", n.Self.Name, err))}
	}
	mine, result := cloneOp(op), new(kv.Result)
	if err := n.Stall.Await(ctx, nil, func() { *result = n.writeHere(ctx, s, &mine, expected) }); err != nil {
		return kv.Result{Err: fmt.Errorf("%s: %w", n.Self.Name, err)}
	}
	return *result
}

// writeHere is writeAlone, for as long as the store takes. expected is as in admitValues.
func (n *Coordinator) writeHere(ctx context.Context, s *topology.State, op *kv.Op, expected int) kv.Result {
	sc := scratches.Get().(*scratch)
	defer sc.free()
	held, err := n.locks.one(ctx, op.Key, !n.Stall.MayStall)
	if err != nil {
		return kv.Result{Err: err}
	}
	defer held.unlock()
	value := sc.value
	if op.Verb == kv.Update {
		value = nil // what the function answers may refer to it
	}
	old, err := n.Store.Get(ctx, op.Key, value)
	n.LargeValues.Record(op.Key, len(old.Value))
	if err := n.checkEstimate(expected, sizegate.Weight(len(old.Value))); err != nil {
		return kv.Result{Err: err}
	}
	if opkind.Of(op).Conditional() {
		n.Eviction.Touch(op.Key)
	}
	if op.Verb != kv.Update && cap(old.Value) > cap(sc.value) {
		sc.value = old.Value[:0] // the store made it larger
	}
	if err := ctx.Err(); err != nil {
		return kv.Result{Err: err} // nobody waits, and others may have written since
	}
	next, late := n.readingAbove(ctx, op.Key, &old, &err)
	if late != nil {
		return kv.Result{Err: late}
	}
	e, result, do := n.evaluator.decide(op, &old, err, next, n.Clock.Now())
	result.Receipt = kv.Receipt{N: 1, Need: 1, Ring: s.Version()}
	if !do {
		return result
	}
	n.LargeValues.Record(op.Key, len(e.Value))
	sc.ops[0] = kv.Op{Verb: kv.Apply, Entry: e}
	n.Replica.Apply(ctx, s.Version(), sc.ops[:], sc.results[:])
	return concluded(result, &sc.results[0], e.Version, true)
}

// readingAbove applies flushes to the result of a store's Get, and returns a clock reading above its
// version, unless that is too far ahead for the clock to follow.
func (n *Coordinator) readingAbove(ctx context.Context, key []byte, old *kv.Entry, getErr *error) (uint64, error) {
	for {
		next, err := n.Clock.Stamp(ctx, 1)
		if err != nil {
			return 0, err
		}
		n.Replica.AwaitFlush()
		n.Replica.MaskFlushed(key, old, getErr)
		if old.Version.Time < next {
			return next, nil
		}
		if n.HLC.Observe(old.Version.Time); n.HLC.Last() < old.Version.Time {
			return next, nil
		}
	}
}

// concluded completes the result of a write that was applied here alone. If this was also the only
// replica when the write got its version, a newer flush was concurrent: the write counts as applied
// just before it.
func concluded(result kv.Result, held *kv.Result, wanted kv.Version, stampedAlone bool) kv.Result {
	err := held.Err
	if err == nil && held.Entry.Version != wanted && (held.Entry.Version.Written() || !stampedAlone) {
		err = fmt.Errorf("%q: %w", result.Entry.Key, kv.ErrConflict)
	}
	if err != nil {
		return kv.Result{Receipt: result.Receipt, Err: err}
	}
	result.Receipt.Answered, result.Receipt.Durable = 1, held.Receipt.Durable
	return result
}
