package coordinator

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/thunderdb/thunderdb/internal/budget"
	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/admission"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/topology"
)

// This file runs writes on their keys' only replica. The keys' locks make each atomic, so they need neither a
// round nor Paxos. The writes of a run share one read and one write of the store, and so one fsync.

// scratch is the pooled temporary memory of such writes. In the pool, its slices are empty and zero up to their capacity.
type scratch struct {
	value []byte // It receives the value that a single write replaces.
	reads []kv.Op
	held  []kv.Result // For each write, this is the result of reading its key.

	applies []kv.Op
	applied []kv.Result
	indexes []int // For each of applies, this is the index of its write.
}

// maxScratch is the capacity in bytes of the largest value buffer that is kept for reuse.
const maxScratch = 64 << 10

var scratches = sync.Pool{New: func() any { return &scratch{value: make([]byte, 0, 4<<10)} }}

func (sc *scratch) free() {
	sc.reads = emptied(sc.reads)
	sc.held = emptied(sc.held)
	sc.applies = emptied(sc.applies)
	sc.applied = emptied(sc.applied)
	sc.indexes = sc.indexes[:0]
	if cap(sc.value) > maxScratch {
		sc.value = nil
	}
	scratches.Put(sc)
}

func emptied[T any](s []T) []T {
	clear(s)
	return s[:0]
}

// writeAlone runs writes of any kind on distinct keys of which this node is the only replica. It returns how many
// of the first it has run, which is at least 1, and all of them unless their values exceed batchValueBytes.
func (c *Coordinator) writeAlone(ctx context.Context, s *topology.State, ops []kv.Op, results []kv.Result) (count int) {
	if claim.IsDiversion(&ops[0]) {
		return c.divertAlone(ctx, ops, results)
	}
	err := c.admitValues(ctx, ops, func(expected int) (err error) {
		count, err = c.writeUnlessStalled(ctx, s, ops, results, expected)
		return err
	})
	if err != nil {
		kv.FailAll(results, err)
		return len(ops)
	}
	return count
}

// divertAlone runs the diversions at the start of ops, which need no store, and returns their number.
func (c *Coordinator) divertAlone(ctx context.Context, ops []kv.Op, results []kv.Result) int {
	unlock, err := c.locks.lockAll(ctx, ops)
	if err != nil {
		kv.FailAll(results, notSent(err))
		return len(ops)
	}
	defer unlock()
	return c.runDiversions(ops, results)
}

// writeUnlessStalled calls lockAndWrite, and stops waiting for it if the store stalls.
func (c *Coordinator) writeUnlessStalled(ctx context.Context, s *topology.State, ops []kv.Op, results []kv.Result, expected int) (int, error) {
	if !c.Stall.MayStall {
		return c.lockAndWrite(ctx, s, ops, results, expected)
	}
	if err := c.Stall.Stalled(); err != nil {
		return 0, peer.NotSent(fmt.Errorf("%s: %w", c.Self.Name, err))
	}
	clones := make([]kv.Op, len(ops)) // The writes may outlive this call.
	buf := make(byteArena, 0, BytesOf(ops))
	for i := range ops {
		clones[i] = buf.cloneOp(&ops[i])
	}
	own := make([]kv.Result, len(ops))
	var outcome struct {
		count int
		err   error
	}
	write := func() { outcome.count, outcome.err = c.lockAndWrite(ctx, s, clones, own, expected) }
	if err := c.Stall.Await(ctx, nil, write); err != nil {
		return 0, fmt.Errorf("%s: %w", c.Self.Name, err)
	}
	copy(results, own[:outcome.count])
	return outcome.count, outcome.err
}

// lockAndWrite calls writeLocked with the keys' locks.
func (c *Coordinator) lockAndWrite(ctx context.Context, s *topology.State, ops []kv.Op, results []kv.Result, expected int) (int, error) {
	if len(ops) == 1 {
		held, err := c.locks.lockOne(ctx, ops[0].Key, !c.Stall.MayStall)
		if err != nil {
			return 0, err
		}
		defer held.unlock()
		return c.writeLocked(ctx, s, ops, results, expected)
	}
	unlock, err := c.locks.lockAll(ctx, ops)
	if err != nil {
		return 0, err
	}
	defer unlock()
	return c.writeLocked(ctx, s, ops, results, expected)
}

// writeLocked reads, evaluates and applies as many writes as fit into a batch, and returns their number. After an
// error, none has run. expected is as in admitValues.
func (c *Coordinator) writeLocked(ctx context.Context, s *topology.State, ops []kv.Op, results []kv.Result, expected int) (int, error) {
	sc := scratches.Get().(*scratch)
	defer sc.free()
	held := c.readLocked(ctx, ops, sc)
	ops = ops[:len(held)]
	largeBytes := 0
	for i := range held {
		if len(sc.reads) == 0 || opkind.WantsValue(&sc.reads[i]) {
			c.LargeValues.Record(ops[i].Key, len(held[i].Entry.Value))
			largeBytes += budget.GateWeight(len(held[i].Entry.Value))
		}
	}
	if err := c.checkEstimate(expected, largeBytes); err != nil {
		return 0, err
	}
	if err := ctx.Err(); err != nil {
		return 0, err // The client has given up, and may already have sent a later write.
	}
	first, err := c.readingsAbove(ctx, ops, held)
	if err != nil {
		return 0, err
	}

	count := 0
	now := c.Clock.Now()
	for produced := 0; count < len(ops) && produced < batchValueBytes; count++ {
		op := &ops[count]
		if opkind.Of(op).Conditional() {
			c.Eviction.Touch(op.Key)
		}
		e, result, changed := c.evaluator.decide(op, &held[count].Entry, held[count].Err, first+uint64(count), now)
		result.Receipt = receiptAlone(s)
		results[count] = result
		produced += len(e.Value) + len(result.Entry.Value)
		if changed {
			c.LargeValues.Record(op.Key, len(e.Value))
			sc.applies = append(sc.applies, kv.Op{Verb: kv.Apply, Entry: e})
			sc.indexes = append(sc.indexes, count)
		}
	}
	c.applyLocked(ctx, s, sc, results)
	for i := range count {
		c.reportUpdate(&ops[i], &results[i])
	}
	return count, nil
}

// readLocked reads the keys of the first writes, until their values reach batchValueBytes.
func (c *Coordinator) readLocked(ctx context.Context, ops []kv.Op, sc *scratch) []kv.Result {
	sc.held = slices.Grow(sc.held, len(ops))[:len(ops)]
	if len(ops) == 1 {
		sc.held[0].Entry, sc.held[0].Err = c.readOneLocked(ctx, &ops[0], sc)
		return sc.held
	}
	for i := range ops {
		sc.reads = append(sc.reads, opkind.NewRead(ops[i].Key, c.needsOldValue(&ops[i])))
	}
	c.Replica.Read(ctx, sc.reads, sc.held, batchValueBytes)
	if unread := slices.IndexFunc(sc.held, func(r kv.Result) bool { return errors.Is(r.Err, peer.ErrLater) }); unread > 0 {
		return sc.held[:unread]
	}
	return sc.held
}

// needsOldValue reports whether a write depends on the value that it replaces. A disk store caches many more versions
// than values. Only the size of the old value lets an update store one that exceeds the limit.
func (c *Coordinator) needsOldValue(op *kv.Op) bool {
	if op.Verb != kv.Update {
		return false
	}
	limit := c.evaluator.maxValue()
	mayExceedLimit := limit > 0 && sizeOf(op) > limit
	return op.Change.Func != claim.KeyFunction || mayExceedLimit
}

// readOneLocked reads the key of a single write, without allocating if it can.
func (c *Coordinator) readOneLocked(ctx context.Context, op *kv.Op, sc *scratch) (kv.Entry, error) {
	if op.Verb == kv.Update { // A function's answer may refer to the old value.
		return c.Store.Get(ctx, op.Key, nil)
	}
	old, err := c.Store.Get(ctx, op.Key, sc.value)
	if cap(old.Value) > cap(sc.value) {
		sc.value = old.Value[:0] // The store has allocated a larger buffer.
	}
	return old, err
}

// readingsAbove reserves consecutive clock readings for writes, and returns the first. That is above the versions of
// their keys, except for those that are too far ahead for the clock to follow. It then applies flushes to held, so
// that no write carries a value across one.
func (c *Coordinator) readingsAbove(ctx context.Context, ops []kv.Op, held []kv.Result) (uint64, error) {
	for {
		first, err := c.Clock.Stamp(ctx, len(ops))
		if err != nil {
			return 0, err
		}
		c.Replica.AwaitFlush()
		canRise := false
		for i := range held {
			c.Replica.MaskFlushed(ops[i].Key, &held[i].Entry, &held[i].Err)
			if at := held[i].Entry.Version.Time; at >= first {
				c.HLC.Observe(at)
				canRise = canRise || c.HLC.Last() >= at
			}
		}
		if !canRise {
			return first, nil
		}
	}
}

// applyLocked stores the entries in sc, and completes the results of their writes.
func (c *Coordinator) applyLocked(ctx context.Context, s *topology.State, sc *scratch, results []kv.Result) {
	if len(sc.applies) == 0 {
		return
	}
	sc.applied = slices.Grow(sc.applied, len(sc.applies))[:len(sc.applies)]
	c.Replica.Apply(ctx, s.Version(), sc.applies, sc.applied)
	for i, index := range sc.indexes {
		results[index] = completeAlone(results[index], &sc.applied[i], sc.applies[i].Version, true)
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
