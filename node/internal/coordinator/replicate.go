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
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/replica"
	"github.com/thunderdb/thunderdb/node/topology"
)

// batchWrite holds the entries of a quorum write while they are sent to their replicas.
type batchWrite struct {
	c       *Coordinator
	ops     []kv.Op     // Each is an Apply.
	indexes []int       // For each of ops, this is the index of the client's operation and its result.
	applied []kv.Result // It is a buffer for applyAlone.
	// sent says that ops have their own bytes, which calls that outlive the write may still be reading.
	sent bool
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

// free returns w to the pool, without the memory that replicas may still use.
func (w *batchWrite) free() {
	if w.sent {
		w.ops = nil
		w.applied = nil
	}
	clear(w.ops)
	clear(w.applied)
	*w = batchWrite{ops: w.ops[:0], indexes: w.indexes[:0], applied: w.applied[:0]}
	batchWrites.Put(w)
}

// addTraces gives the entries the traces of the client's operations; see package attempt. highestHeld is
// the highest Version.Time that this node held before the writes got their versions.
func (w *batchWrite) addTraces(ops []kv.Op, results []kv.Result, highestHeld uint64) {
	traces := make([]byte, 0, len(w.ops)*attempt.MaxPlainTrace)
	for i, index := range w.indexes {
		kind := attempt.Plain
		if w.ops[i].Version.Time > highestHeld {
			kind = attempt.PlainLatest
		}
		start := len(traces)
		traces = attempt.AppendPlain(traces, kind, &ops[index], &results[index])
		w.ops[i].Tag = traces[start:]
	}
}

// apply replicates the entries and completes their results. If a replica knows a newer ring, it sends the
// same versions again under that ring.
func (w *batchWrite) apply(ctx context.Context, a *admission, results []kv.Result) {
	admitted := a.s
	err := w.c.Self.Retry(ctx, &a.s, func() error {
		if a.s != admitted && !w.coordinatesAll(a.s) {
			return fmt.Errorf("%s is no longer a replica: %w", w.c.Self.Name, peer.ErrUnavailable)
		}
		if allAlone(a.s, w.ops) {
			w.applyAlone(ctx, a.s, results)
			return nil
		}
		plans := w.planReplicas(a.s, results)
		return w.replicate(ctx, a.s, plans, results)
	})
	if err != nil {
		for _, index := range w.indexes {
			results[index].Err = err
		}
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
// replicas than there are.
func (w *batchWrite) planReplicas(s *topology.State, results []kv.Result) []topology.ReplicaPlan {
	plans := make([]topology.ReplicaPlan, 0, len(w.ops))
	kept := make([]int, 0, len(w.ops))
	// Adjacent entries share a plan if they can, as most do in a bulk load.
	var plan topology.ReplicaPlan
	var err error
	partition := -1
	need := 0
	for i := range w.ops {
		op := &w.ops[i]
		if p := s.Ring.Partition(op.Key); p != partition || op.Need != need {
			partition = p
			need = op.Need
			plan, err = topology.ReplicasOf(s, partition, need, w.c.Self.ID)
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
// the client's operation.
func (w *batchWrite) markSent() {
	if w.sent {
		return
	}
	w.sent = true
	buf := make([]byte, 0, BytesOf(w.ops))
	cloneBytes := func(b []byte) []byte {
		start := len(buf)
		buf = append(buf, b...)
		return buf[start:len(buf):len(buf)]
	}
	for i := range w.ops {
		w.ops[i].Key = cloneBytes(w.ops[i].Key)
		w.ops[i].Value = cloneBytes(w.ops[i].Value)
	}
}

// replicate runs one round. If entries fail because a replica knows a newer ring, it keeps only those, and
// returns peer.ErrStale.
func (w *batchWrite) replicate(ctx context.Context, s *topology.State, plans []topology.ReplicaPlan, results []kv.Result) error {
	novelty := newWrites
	if w.sent {
		novelty = notNew
	}
	w.markSent()
	r := w.c.newRound(s, w.ops, plans, 0)
	r.run(ctx, novelty)

	var resend []int
	var staleErr error
	for i, index := range w.indexes {
		result := &results[index]
		receipt, err := r.outcome(ctx, i)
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
		if votes := r.snapshot(i); votes.lostToContention() {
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
