package coordinator

import (
	"context"
	"fmt"
	"sync"

	"github.com/thunderdb/thunderdb/internal/budget"
	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/admission"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/topology"
)

// This file runs a write on its key's only replica. The key's lock makes that atomic, so it needs neither a
// round nor Paxos.

// scratch is the pooled temporary memory of such a write.
type scratch struct {
	value   []byte // It receives the value that the write replaces.
	ops     [1]kv.Op
	results [1]kv.Result
}

// maxScratch is the capacity in bytes of the largest value buffer that is kept for reuse.
const maxScratch = 64 << 10

var scratches = sync.Pool{New: func() any { return &scratch{value: make([]byte, 0, 4<<10)} }}

func (sc *scratch) free() {
	sc.ops[0] = kv.Op{}
	sc.results[0] = kv.Result{}
	if cap(sc.value) > maxScratch {
		sc.value = nil
	}
	scratches.Put(sc)
}

// writeAlone runs one write of any kind on a key of which this node is the only replica.
func (c *Coordinator) writeAlone(ctx context.Context, s *topology.State, op *kv.Op) (result kv.Result) {
	err := c.admitValues(ctx, []kv.Op{*op}, func(expected int) error {
		result = c.writeUnlessStalled(ctx, s, op, expected)
		return result.Err
	})
	result.Err = err
	return result
}

// writeUnlessStalled calls writeToStore, and stops waiting for it if the store stalls.
func (c *Coordinator) writeUnlessStalled(ctx context.Context, s *topology.State, op *kv.Op, expected int) kv.Result {
	if !c.Stall.MayStall {
		return c.writeToStore(ctx, s, op, expected)
	}
	if err := c.Stall.Stalled(); err != nil {
		return kv.Result{Err: peer.NotSent(fmt.Errorf("%s: %w", c.Self.Name, err))}
	}
	clone := cloneOp(op) // The write may outlive this call.
	result := new(kv.Result)
	err := c.Stall.Await(ctx, nil, func() { *result = c.writeToStore(ctx, s, &clone, expected) })
	if err != nil {
		return kv.Result{Err: fmt.Errorf("%s: %w", c.Self.Name, err)}
	}
	return *result
}

// writeToStore locks the key, reads it, evaluates the write and applies it. expected is as in admitValues.
func (c *Coordinator) writeToStore(ctx context.Context, s *topology.State, op *kv.Op, expected int) kv.Result {
	sc := scratches.Get().(*scratch)
	defer sc.free()
	held, err := c.locks.lockOne(ctx, op.Key, !c.Stall.MayStall)
	if err != nil {
		return kv.Result{Err: err}
	}
	defer held.unlock()

	usesScratch := op.Verb != kv.Update // A function's answer may refer to the old value.
	var buf []byte
	if usesScratch {
		buf = sc.value
	}
	old, readErr := c.Store.Get(ctx, op.Key, buf)
	c.LargeValues.Record(op.Key, len(old.Value))
	if err := c.checkEstimate(expected, budget.GateWeight(len(old.Value))); err != nil {
		return kv.Result{Err: err}
	}
	if opkind.Of(op).Conditional() {
		c.Eviction.Touch(op.Key)
	}
	if usesScratch && cap(old.Value) > cap(sc.value) {
		sc.value = old.Value[:0] // The store has allocated a larger buffer.
	}
	if err := ctx.Err(); err != nil {
		return kv.Result{Err: err} // The client has given up, and may already have sent a later write.
	}

	reading, err := c.readingAbove(ctx, op.Key, &old, &readErr)
	if err != nil {
		return kv.Result{Err: err}
	}
	e, result, changed := c.evaluator.decide(op, &old, readErr, reading, c.Clock.Now())
	result.Receipt = receiptAlone(s)
	if changed {
		c.LargeValues.Record(op.Key, len(e.Value))
		sc.ops[0] = kv.Op{Verb: kv.Apply, Entry: e}
		c.Replica.Apply(ctx, s.Version(), sc.ops[:], sc.results[:])
		result = completeAlone(result, &sc.results[0], e.Version, true)
	}
	c.reportUpdate(op, &result)
	return result
}

// readingAbove applies flushes to the result of a store's Get, and returns a clock reading above its
// version, unless that is too far ahead for the clock to follow.
func (c *Coordinator) readingAbove(ctx context.Context, key []byte, old *kv.Entry, readErr *error) (uint64, error) {
	for {
		reading, err := c.Clock.Stamp(ctx, 1)
		if err != nil {
			return 0, err
		}
		c.Replica.AwaitFlush()
		c.Replica.MaskFlushed(key, old, readErr)
		if old.Version.Time < reading {
			return reading, nil
		}
		c.HLC.Observe(old.Version.Time)
		if c.HLC.Last() < old.Version.Time {
			return reading, nil
		}
	}
}

// receiptAlone returns the receipt of an operation whose only replica has not answered.
func receiptAlone(s *topology.State) kv.Receipt { return kv.Receipt{N: 1, Need: 1, Ring: s.Version()} }

// completeAlone completes a write's result with the answer of its only replica. stampedAlone says that this
// was also the only replica when the write got its version. A newer flush was then concurrent, so the write
// counts as applied just before it.
func completeAlone(result kv.Result, applied *kv.Result, version kv.Version, stampedAlone bool) kv.Result {
	err := applied.Err
	outcome := admission.Decode(version, applied)
	flushedConcurrently := stampedAlone && outcome == admission.Flushed
	if err == nil && outcome != admission.Stored && !flushedConcurrently {
		err = fmt.Errorf("%q: %w", result.Entry.Key, kv.ErrConflict)
	}
	if err != nil {
		return kv.Result{Receipt: result.Receipt, Err: err}
	}
	result.Receipt.Answered = 1
	result.Receipt.Durable = applied.Receipt.Durable
	return result
}
