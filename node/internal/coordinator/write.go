package coordinator

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/vocab/opkind"
	"github.com/thunderdb/thunderdb/internal/vocab/skew"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/attempt"
	"github.com/thunderdb/thunderdb/node/internal/eviction"
	"github.com/thunderdb/thunderdb/node/internal/member"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/quorum"
	"github.com/thunderdb/thunderdb/node/topology"
)

// An unconditional write is coordinated in three steps:
//
//  1. Lock the key, which serializes its writes on this coordinator.
//  2. Choose a version above the clock and the local entry, or above a quorum read if that may be stale.
//  3. Send the entry to the replicas of all live rings, and acknowledge it when a quorum of each has exactly
//     this version. It never gets a second version, because a replica may have stored the first.

// writeAll coordinates operations of one kind: Write or Create on distinct keys, or Blind, of which
// the last on a key wins.
func (n *Coordinator) writeAll(ctx context.Context, a *admission, ops []kv.Op, results []kv.Result) {
	if err := n.checkClock(a.s, ops); err != nil {
		kv.FailAll(results, err)
		return
	}
	unlock, err := n.locks.all(ctx, ops)
	if err != nil {
		kv.FailAll(results, unbegun(err))
		return
	}
	defer unlock()
	n.extendTickets(ctx, a.from, ops)
	highest := n.Replica.Log.Highest()
	next, olds, err := n.stampAll(ctx, a.s, ops)
	if err != nil {
		kv.FailAll(results, unbegun(err))
		return
	}
	w := n.newBatchWrite(len(ops))
	defer w.free()
	var none kv.Result
	now := n.Clock.Now()
	for i := range ops {
		old := &none
		if olds != nil {
			old = &olds[i]
		}
		e, result, do := n.evaluator.decide(&ops[i], &old.Entry, old.Err, next+uint64(i), now)
		results[i] = result
		if do {
			w.at, w.ops = append(w.at, i), append(w.ops, kv.Op{Verb: kv.Apply, Entry: e, Need: ops[i].Need})
		}
	}
	if a.s.Read.Copies() > 1 && n.exactlyOnce() {
		w.trace(ops, results, highest)
	}
	w.apply(ctx, a, results)
	for i := range ops {
		redactFailure(&ops[i], &results[i])
	}
}

// trace gives the entries their traces. No version that this node held was above highest.
func (w *batchWrite) trace(ops []kv.Op, results []kv.Result, highest uint64) {
	traces := make([]byte, 0, len(w.ops)*attempt.MaxPlainTrace)
	for i, at := range w.at {
		kind, start := attempt.Plain, len(traces)
		if w.ops[i].Version.Time > highest {
			kind = attempt.PlainLatest
		}
		traces = attempt.AppendPlain(traces, kind, &ops[at], &results[at])
		w.ops[i].Tag = traces[start:]
	}
}

// stampAll reserves consecutive clock readings for ops, and reads their keys unless they are blind.
func (n *Coordinator) stampAll(ctx context.Context, s *topology.State, ops []kv.Op) (next uint64, olds []kv.Result, err error) {
	kind := opkind.Of(&ops[0])
	if kind == opkind.Create {
		next, err = n.Clock.Stamp(ctx, len(ops))
		return next - createdAgo, n.olds(ctx, s, ops), err
	}
	if kind != opkind.Blind {
		olds = n.olds(ctx, s, ops)
	}
	for i := range olds {
		n.HLC.Observe(olds[i].Entry.Version.Time)
	}
	next, err = n.Clock.Stamp(ctx, len(ops))
	return next, olds, err
}

// createdAgo is how far an [opkind.Create] is backdated, in clock readings. That exceeds the clock skew, so a
// concurrent write through another node wins. Half a millisecond less avoids the readings issued at that time.
const createdAgo = uint64(skew.Backdate/time.Millisecond)<<16 - 1<<15

// olds returns the current entry of each operation's key. The values are undefined.
func (n *Coordinator) olds(ctx context.Context, s *topology.State, ops []kv.Op) []kv.Result {
	olds := make([]kv.Result, len(ops))
	mine := make([]kv.Op, len(ops))
	for i := range ops {
		mine[i] = opkind.NewRead(ops[i].Key, false)
	}
	if allAlone(s, ops) {
		n.Replica.Read(ctx, mine, olds, 0)
		return olds
	}
	if opkind.Of(&ops[0]) == opkind.Create { // a stale local copy would let it overwrite a value unnoticed
		return n.newestOfAll(ctx, s, mine)
	}
	n.Replica.Recall(ctx, mine, olds)
	inParallel(len(ops), func(i int) func() {
		p := s.Ring.Partition(ops[i].Key)
		if err := olds[i].Err; n.OwnCopy.trusted(s, n.Self.ID, p, ops[i].Verb) && (err == nil || errors.Is(err, kv.ErrNotFound)) && !n.announcesExpiry(&olds[i].Entry) {
			return nil
		}
		return func() { olds[i] = n.newest(ctx, s, p, &mine[i]) }
	})
	return olds
}

// newest returns a key's newest entry on a read quorum, without its value and without read repair.
func (n *Coordinator) newest(ctx context.Context, s *topology.State, p int, op *kv.Op) kv.Result {
	to, err := topology.ReplicasOf(s, p, 0, n.Self.ID)
	if err != nil {
		return kv.Result{Err: err}
	}
	answers, err := n.collect(ctx, s, &to, op, nil)
	if err != nil {
		return kv.Result{Err: err}
	}
	return n.newestOf(answers)
}

func (n *Coordinator) newestOf(answers []quorum.Answer) kv.Result {
	held := eviction.WithoutFloors(answers)
	if at, _ := quorum.Newest(held, n.Clock.Now()); at >= 0 {
		return kv.Result{Entry: held[at].Entry}
	}
	if at, _ := quorum.Newest(answers, n.Clock.Now()); at >= 0 { // a write must exceed the eviction floors
		return kv.Result{Entry: kv.Entry{Version: answers[at].Entry.Version, Deleted: true}}
	}
	return kv.Result{Err: kv.ErrNotFound}
}

// batchWrite holds entries that are being sent to their replicas.
type batchWrite struct {
	n    *Coordinator
	at   []int       // for each of ops, the index of its result
	ops  []kv.Op     // Apply
	held []kv.Result // buffer for applyAlone
	// shared is set once calls that outlive the write may read the entries; see own.
	shared bool
}

var batchWrites = sync.Pool{New: func() any { return new(batchWrite) }}

// newBatchWrite returns a pooled write for a number of entries, which the caller must free.
func (n *Coordinator) newBatchWrite(entries int) *batchWrite {
	w := batchWrites.Get().(*batchWrite)
	w.n, w.at, w.ops = n, slices.Grow(w.at, entries), slices.Grow(w.ops, entries)
	return w
}

// free returns w to the pool, without the memory that replicas may still read.
func (w *batchWrite) free() {
	if w.shared {
		w.ops, w.held = nil, nil
	}
	clear(w.ops)
	clear(w.held)
	*w = batchWrite{at: w.at[:0], ops: w.ops[:0], held: w.held[:0]}
	batchWrites.Put(w)
}

// apply replicates the entries and completes their results. After a ring change it resends the same versions.
func (w *batchWrite) apply(ctx context.Context, a *admission, results []kv.Result) {
	admitted := a.s
	err := w.n.Self.Retry(ctx, &a.s, func() error {
		if a.s != admitted && !w.mayResend(a.s) {
			return fmt.Errorf("%s is no longer a replica: %w", w.n.Self.Name, peer.ErrUnavailable)
		}
		if allAlone(a.s, w.ops) {
			w.applyAlone(ctx, a.s, results)
			return nil
		}
		to := w.reach(a.s, results)
		return w.replicate(ctx, a.s, to, results)
	})
	if err != nil {
		for _, at := range w.at {
			results[at].Err = err
		}
	}
}

// mayResend reports whether this node still coordinates all keys under a newer ring.
func (w *batchWrite) mayResend(s *topology.State) bool {
	return !slices.ContainsFunc(w.ops, func(op kv.Op) bool { return !s.Coordinates(w.n.Self.ID, s.Ring.Partition(op.Key)) })
}

// reach plans the replicas of each entry, and fails the operations that need more than there are.
func (w *batchWrite) reach(s *topology.State, results []kv.Result) []topology.ReplicaPlan {
	to, kept := make([]topology.ReplicaPlan, 0, len(w.ops)), make([]int, 0, len(w.ops))
	var r topology.ReplicaPlan
	var err error
	partition, need := -1, 0 // of r; in a bulk load they rarely change
	for i := range w.ops {
		if p := s.Ring.Partition(w.ops[i].Key); p != partition || w.ops[i].Need != need {
			partition, need = p, w.ops[i].Need
			r, err = topology.ReplicasOf(s, partition, need, w.n.Self.ID)
		}
		if err != nil {
			results[w.at[i]] = kv.Result{Err: err}
			continue
		}
		to, kept = append(to, r), append(kept, i)
	}
	if len(kept) < len(w.ops) {
		w.keep(kept)
	}
	return to
}

// keep retains the given entries, in new slices because the old ones may still be in use.
func (w *batchWrite) keep(which []int) {
	at, ops := make([]int, len(which)), make([]kv.Op, len(which))
	for i, from := range which {
		at[i], ops[i] = w.at[from], w.ops[from]
	}
	w.at, w.ops = at, ops
}

// own copies the entries' bytes once, because calls to slow replicas outlive the operation.
func (w *batchWrite) own() {
	if w.shared {
		return
	}
	w.shared = true
	all := make([]byte, 0, BytesOf(w.ops))
	take := func(b []byte) []byte {
		at := len(all)
		all = append(all, b...)
		return all[at:len(all):len(all)]
	}
	for i := range w.ops {
		w.ops[i].Key, w.ops[i].Value = take(w.ops[i].Key), take(w.ops[i].Value)
	}
}

// replicate runs one round. If the ring has changed, it keeps the refused entries and returns peer.ErrStale.
func (w *batchWrite) replicate(ctx context.Context, s *topology.State, to []topology.ReplicaPlan, results []kv.Result) (stale error) {
	resent := w.shared
	w.own()
	r := w.n.newRound(s, w.ops, to, 0)
	if resent {
		r.run(ctx, notNew)
	} else {
		r.run(ctx, newWrites)
	}
	var left []int
	for i, at := range w.at {
		receipt, err := r.outcome(ctx, i)
		if results[at].Receipt, results[at].Err = receipt, err; err == nil {
			continue
		}
		if errors.Is(err, peer.ErrStale) { // the result stands if the retry succeeds
			left, stale = append(left, i), err
			continue
		}
		if resent && errors.Is(err, kv.ErrFull) { // a replica may have stored it under the older ring
			results[at].Err = member.Unclear(err)
		}
		results[at].Entry, results[at].Existed = kv.Entry{Version: w.ops[i].Version}, false
		if said := r.snapshot(i); said.lostToContention() {
			results[at].Err = contended(err)
		}
	}
	if stale != nil {
		w.keep(left)
	}
	return stale
}

// applyAlone is replicate for a single replica. If the entries were already sent under another ring, a
// failure leaves their outcome unknown.
func (w *batchWrite) applyAlone(ctx context.Context, s *topology.State, results []kv.Result) {
	given := w.shared
	if w.n.Stall.MayStall {
		w.own()
	}
	w.held = slices.Grow(w.held, len(w.ops))[:len(w.ops)]
	held := w.held
	call := peer.Call{Lane: peer.ReplicaWrites, Ring: s.Version(), Ops: w.ops, Results: held}
	if err := w.n.Transport.Call(ctx, &s.Ring.Members()[s.Self], &call); err != nil {
		held = make([]kv.Result, len(w.ops))
		kv.FailAll(held, err)
	}
	for i, at := range w.at {
		results[at].Receipt = kv.Receipt{N: 1, Need: 1, Ring: s.Version()}
		results[at] = concluded(results[at], &held[i], w.ops[i].Version, !given)
		if err := results[at].Err; err != nil && given {
			results[at].Err = member.Unclear(err)
		}
	}
}

// checkClock returns peer.ErrNotSent if clock skew keeps this node from coordinating any of the writes,
// so that they go to another replica.
func (n *Coordinator) checkClock(s *topology.State, ops []kv.Op) error {
	if n.Clock.Skew() == nil {
		return nil
	}
	for i := range ops {
		to, _ := topology.ReplicasOf(s, s.Ring.Partition(ops[i].Key), 0, n.Self.ID) // a majority can always be asked for
		if err := n.Clock.CheckCoordinator(&to, n.Self.Up); err != nil {
			return peer.NotSent(fmt.Errorf("%s: %w: %w", n.Self.Name, peer.ErrUnavailable, err))
		}
	}
	return nil
}

// announcesExpiry reports whether replacing an entry would send an event that it has expired. The local copy
// does not suffice for that, because another coordinator may have replaced it already.
func (n *Coordinator) announcesExpiry(e *kv.Entry) bool {
	return n.expiries != nil && n.expiries.Reports(e.Expires) && e.Expired(n.Clock.Now())
}
