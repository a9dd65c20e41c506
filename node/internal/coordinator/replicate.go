package coordinator

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/attempt"
	"github.com/thunderdb/thunderdb/node/internal/member"
	"github.com/thunderdb/thunderdb/node/internal/replica"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/topology"
)

// batchWrite holds the entries of a quorum write while they are sent to their replicas.
type batchWrite struct {
	c       *Coordinator
	ops     []kv.Op     // Each is an Apply.
	indexes []int       // For each of ops, this is the index of the client's operation and its result.
	applied []kv.Result // It is a buffer for applyAlone.
	// bounds has what a quorum read has shown about the key of each of the clients' operations.
	bounds []quorumBound
	// replaced has the writes that send no entry of their own, in the order of the entries that replace them.
	replaced []replacedWrite
	// sent says that ops have their own bytes, which calls that outlive the write may still be reading.
	sent bool
	// readStripes has the locks of the keys that were added to the replica's Readers.
	readStripes []uint16
}

// replacedWrite is a write that a later one of its key has replaced within a run. Both fields are indexes of
// the clients' operations.
type replacedWrite struct {
	index int
	by    int // It is the key's last write, whose entry is sent.
}

var batchWrites = sync.Pool{New: func() any { return new(batchWrite) }}

// newBatchWrite returns a pooled write with capacity for a number of entries. The caller must free it.
func (c *Coordinator) newBatchWrite(entries int) *batchWrite {
	w := batchWrites.Get().(*batchWrite)
	w.c = c
	w.indexes = slices.Grow(w.indexes, entries)
	w.ops = slices.Grow(w.ops, entries)
	return w
}

// free returns w to the pool, without the memory that replicas may still use. Its keys must still be locked.
func (w *batchWrite) free() {
	for _, stripe := range w.readStripes {
		w.c.Replica.Readers.Remove(stripe)
	}
	if w.sent {
		w.ops = nil
		w.applied = nil
	}
	clear(w.ops)
	clear(w.applied)
	*w = batchWrite{
		ops:         w.ops[:0],
		indexes:     w.indexes[:0],
		applied:     w.applied[:0],
		bounds:      w.bounds[:0],
		replaced:    w.replaced[:0],
		readStripes: w.readStripes[:0],
	}
	batchWrites.Put(w)
}

// add adds the entry of the client's operation with an index.
func (w *batchWrite) add(index int, e *kv.Entry, need int) {
	w.indexes = append(w.indexes, index)
	w.ops = append(w.ops, kv.Op{Verb: kv.Apply, Entry: *e, Need: need})
}

// addTraces gives the entries the traces of the client's operations; see package attempt. highestHeld is
// the highest Version.Time that this node held before the writes got their versions.
func (w *batchWrite) addTraces(ops []kv.Op, results []kv.Result, highestHeld uint64) {
	traces := make([]byte, 0, len(w.ops)*attempt.MaxPlainTrace+len(w.replaced)*attempt.MaxReplacedOutcome)
	replaced := w.replaced
	for i, index := range w.indexes {
		kind := attempt.Plain
		if w.ops[i].Version.Time > highestHeld {
			kind = attempt.PlainLatest
		}
		aboveMajority := w.bounds[index].isBelow(w.ops[i].Version)
		start := len(traces)
		traces = attempt.AppendPlain(traces, kind, &ops[index], &results[index], aboveMajority)
		for ; len(replaced) > 0 && replaced[0].by == index; replaced = replaced[1:] {
			earlier := replaced[0].index
			traces = attempt.AppendReplaced(traces, &ops[earlier], &results[earlier], aboveMajority)
		}
		w.ops[i].Tag = traces[start:]
	}
}

// apply replicates the entries and completes their results.
func (w *batchWrite) apply(ctx context.Context, a *admittedCall, results []kv.Result) {
	w.resendIfStale(ctx, a, results, w.try(ctx, a.s, results))
}

// try sends the entries under a ring state. Its error is that of record.
func (w *batchWrite) try(ctx context.Context, s *topology.State, results []kv.Result) error {
	if len(w.ops) == 0 {
		return nil
	}
	if allAlone(s, w.ops) {
		w.applyAlone(ctx, s, results)
		return nil
	}
	plans := w.planReplicas(ctx, s, results)
	novelty := w.markSent()
	r := w.c.newRound(s, w.ops, plans, 0)
	r.run(ctx, novelty)
	return w.record(ctx, r, 0, novelty, results)
}

// resendIfStale sends the same versions again under a newer ring if the first try has ended with
// peer.ErrStale. It replaces the admittedCall's ring state then.
func (w *batchWrite) resendIfStale(ctx context.Context, a *admittedCall, results []kv.Result, firstErr error) {
	if firstErr == nil {
		return
	}
	isFirst := true
	err := w.c.Self.Retry(ctx, &a.s, func() error {
		if isFirst {
			isFirst = false
			return firstErr
		}
		if !w.coordinatesAll(a.s) {
			return fmt.Errorf("%s is no longer a replica: %w", w.c.Self.Name, peer.ErrUnavailable)
		}
		w.failBelowThreshold(results)
		return w.try(ctx, a.s, results)
	})
	if err != nil {
		for _, index := range w.indexes {
			results[index].Err = err
		}
	}
}

// failBelowThreshold fails and removes the values that are older than this node's GC threshold. They may have been
// deleted and purged since their first round, and a joining node has no threshold that would refuse them.
func (w *batchWrite) failBelowThreshold(results []kv.Result) {
	kept := make([]int, 0, len(w.ops))
	for i := range w.ops {
		op := &w.ops[i]
		if op.Deleted || op.Version.Time >= w.c.Replica.Threshold(op.Key) {
			kept = append(kept, i)
			continue
		}
		err := fmt.Errorf("the write of %q is older than the GC threshold: %w", op.Key, peer.ErrUnavailable)
		results[w.indexes[i]] = kv.Result{Entry: kv.Entry{Version: op.Version}, Err: err}
	}
	w.keepOnly(kept)
}

// complete gives the replaced writes the outcomes of their keys' entries, and makes all results fit for the clients.
func (w *batchWrite) complete(ops []kv.Op, results []kv.Result) {
	for _, r := range w.replaced {
		sent := &results[r.by]
		if sent.Err != nil {
			results[r.index] = *sent
		} else {
			results[r.index].Receipt = sent.Receipt
		}
	}
	for i := range ops {
		redactFailure(&ops[i], &results[i])
	}
}

// coordinatesAll reports whether this node may coordinate all keys under a ring state.
func (w *batchWrite) coordinatesAll(s *topology.State) bool {
	for i := range w.ops {
		if !s.Coordinates(w.c.Self.ID, s.Ring.Partition(w.ops[i].Key)) {
			return false
		}
	}
	return true
}

// planReplicas returns the replicas of each entry. It fails and removes the entries that ask for more
// replicas than there are, and those that an outage would leave on a minority (write_outage.go).
func (w *batchWrite) planReplicas(ctx context.Context, s *topology.State, results []kv.Result) []topology.ReplicaPlan {
	plans := make([]topology.ReplicaPlan, 0, len(w.ops))
	kept := make([]int, 0, len(w.ops))
	// Adjacent entries share a plan if they can, as most do in a bulk load.
	var plan topology.ReplicaPlan
	var err error
	partition := -1
	need := 0
	needsProbes := false
	for i := range w.ops {
		op := &w.ops[i]
		if p := s.Ring.Partition(op.Key); p != partition || op.Need != need {
			partition = p
			need = op.Need
			plan, err = topology.ReplicasOf(s, partition, need, w.c.Self.ID)
			if err == nil && !w.sent && w.c.expectsOutage(s, op.Key, &plan) {
				needsProbes = true
			}
		}
		if err != nil {
			result := kv.Result{Err: err}
			if w.sent { // A replica may have stored it under the older ring.
				result.Err = member.Unclear(err)
			}
			results[w.indexes[i]] = result
			continue
		}
		plans = append(plans, plan)
		kept = append(kept, i)
	}
	if len(kept) < len(w.ops) {
		w.keepOnly(kept)
	}
	if needsProbes {
		return w.failWithoutQuorum(ctx, s, plans, results)
	}
	return plans
}

// keepOnly removes all other entries. It makes new slices, because calls may still be using the old ones.
func (w *batchWrite) keepOnly(kept []int) {
	indexes := make([]int, len(kept))
	ops := make([]kv.Op, len(kept))
	for to, from := range kept {
		indexes[to] = w.indexes[from]
		ops[to] = w.ops[from]
	}
	w.indexes = indexes
	w.ops = ops
}

// markSent copies the entries' bytes before they are first sent, because calls to slow replicas outlive
// the client's operation. It returns whether they had been sent before.
func (w *batchWrite) markSent() novelty {
	if w.sent {
		return notNew
	}
	w.sent = true
	buf := make(byteArena, 0, BytesOf(w.ops))
	for i := range w.ops {
		w.ops[i].Key = buf.clone(w.ops[i].Key)
		w.ops[i].Value = buf.clone(w.ops[i].Value)
	}
	return newWrites
}

// record completes the results from a round whose operations are the entries from the index first on. If
// entries have failed because a replica knows a newer ring, it keeps only those, and returns peer.ErrStale.
func (w *batchWrite) record(ctx context.Context, r *round, first int, novelty novelty, results []kv.Result) error {
	var resend []int
	var staleErr error
	for i, index := range w.indexes {
		result := &results[index]
		receipt, err := r.outcome(ctx, first+i)
		result.Receipt = receipt
		result.Err = err
		if err == nil {
			continue
		}
		if errors.Is(err, peer.ErrStale) { // The rest of the result stays valid for the next round.
			resend = append(resend, i)
			staleErr = err
			continue
		}
		result.Entry = kv.Entry{Version: w.ops[i].Version}
		result.Existed = false
		if novelty == notNew && replica.Refuses(err) { // A replica may have stored it under the older ring.
			result.Err = member.Unclear(err)
		}
		votes := r.snapshot(first + i)
		w.c.noteFailedWrite(&votes)
		if votes.lostToContention() {
			result.Err = contended(err)
		}
	}
	if staleErr != nil {
		w.keepOnly(resend)
	}
	return staleErr
}

// applyAlone applies the entries to this node's replica, which is their only one. If they were already sent
// under another ring, a failure leaves their outcome unknown.
func (w *batchWrite) applyAlone(ctx context.Context, s *topology.State, results []kv.Result) {
	sentBefore := w.sent
	if w.c.Stall.MayStall {
		w.markSent()
	}
	w.applied = slices.Grow(w.applied, len(w.ops))[:len(w.ops)]
	applied := w.applied
	call := peer.Call{Lane: peer.ReplicaWrites, Ring: s.Version(), Ops: w.ops, Results: applied}
	if err := w.c.Transport.Call(ctx, &s.Ring.Members()[s.Self], &call); err != nil {
		applied = make([]kv.Result, len(w.ops)) // The store may still write to the buffer.
		kv.FailAll(applied, err)
	}
	for i, index := range w.indexes {
		result := &results[index]
		result.Receipt = receiptAlone(s)
		*result = completeAlone(*result, &applied[i], w.ops[i].Version, !sentBefore)
		if result.Err != nil && sentBefore {
			result.Err = member.Unclear(result.Err)
		}
	}
}
