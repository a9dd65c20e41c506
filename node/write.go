package node

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"

	"github.com/thunderdb/thunderdb/internal/feature"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/attempt"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/quorum"
	"github.com/thunderdb/thunderdb/node/topology"
)

// How a write is coordinated, where it has no condition:
//
//  1. The key is locked: writes of a key that one node coordinates follow one
//     another.
//  2. It is stamped above the clock, and above what this node holds; where that
//     need not be the newest, above what a read of the key finds.
//  3. All replicas under every live ring version are given the entry at once.
//     It is acknowledged when enough of each hold exactly this stamp. It never
//     gets a second one: what was given out may be held by somebody.

// writeAll coordinates Puts and Deletes, each of another key, or such as creates has; or blind
// Puts, of which the last of a key stays.
func (n *Node) writeAll(ctx context.Context, a *admission, ops []kv.Op, results []kv.Result) {
	unlock, err := n.locks.all(ctx, ops)
	if err != nil {
		kv.FailAll(results, unbegun(err))
		return
	}
	defer unlock()
	highest := n.replica.Log.Highest()
	next, olds, err := n.stampAll(ctx, a.s, ops)
	if err != nil {
		kv.FailAll(results, unbegun(err))
		return
	}
	w := n.newBatchWrite(len(ops))
	defer w.free()
	var none kv.Result
	now := n.clock.Now()
	for i := range ops {
		old := &none
		if olds != nil {
			old = &olds[i]
		}
		e, result, do := n.decide(&ops[i], &old.Entry, old.Err, next+uint64(i), now)
		results[i] = result
		if do {
			w.at, w.ops = append(w.at, i), append(w.ops, kv.Op{Verb: kv.Apply, Entry: e, Need: ops[i].Need})
		}
	}
	if a.s.Read.Copies() > 1 && n.levels.Enabled(feature.ExactlyOnce) {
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
		traces = attempt.AppendPlain(traces, kind, &ops[at], results[at].Existed)
		w.ops[i].Tag = traces[start:]
	}
}

// stampAll returns the clock's reading for the first of the operations that writeAll has, whose
// followers are for the others, and what their keys hold, nil where that does not matter.
func (n *Node) stampAll(ctx context.Context, s *topology.State, ops []kv.Op) (next uint64, olds []kv.Result, err error) {
	if creates(&ops[0]) {
		next, err = n.clock.Stamp(ctx, len(ops))
		return next - createdAgo, n.olds(ctx, s, ops), err
	}
	if !ops[0].Blind {
		olds = n.olds(ctx, s, ops)
	}
	for i := range olds {
		n.hlc.Observe(olds[i].Entry.Version.Time)
	}
	next, err = n.clock.Stamp(ctx, len(ops))
	return next, olds, err
}

// creates reports whether an operation is that of a bulk load which leaves alone what is there.
// To ask for promises, as other conditions do, would cost ten times as much. So it is judged by
// what a majority holds, and stamped as if it had been done a little before it looked: whoever
// writes the key meanwhile, through another node, has a newer stamp, and wins.
func creates(op *kv.Op) bool {
	return op.Verb == kv.Put && op.Blind && op.If != nil && op.If.NoneMatchAny && !op.If.Matches
}

// createdAgo is that time, in readings of the clock: a second, which is more than clocks may differ.
// The half of a millisecond keeps clear of the readings that were given out then.
const createdAgo = 1000<<16 - 1<<15

// olds returns what each operation's key holds as far as its write has to know,
// without values that mean anything.
func (n *Node) olds(ctx context.Context, s *topology.State, ops []kv.Op) []kv.Result {
	olds := make([]kv.Result, len(ops))
	mine := make([]kv.Op, len(ops))
	for i := range ops {
		mine[i] = kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: ops[i].Key}, Blind: true}
	}
	if n.allAlone(s, ops) {
		n.replica.Read(ctx, mine, olds, 0)
		return olds
	}
	if creates(&ops[0]) { // nobody would notice if this node had missed a value, and replaced it
		return n.newestOfAll(ctx, s, mine)
	}
	n.replica.Recall(ctx, mine, olds)
	inParallel(len(ops), func(i int) func() {
		p := s.Ring.Partition(ops[i].Key)
		if err := olds[i].Err; n.trustsOwnCopy(s, p, ops[i].Verb) && (err == nil || errors.Is(err, kv.ErrNotFound)) {
			return nil
		}
		return func() { olds[i] = n.newest(ctx, s, p, &mine[i]) }
	})
	return olds
}

// newest returns the newest entry that a read of a key finds, whether it is
// held by enough or not, without its value.
func (n *Node) newest(ctx context.Context, s *topology.State, p int, op *kv.Op) kv.Result {
	to, err := topology.ReplicasOf(s, p, 0, n.id)
	if err != nil {
		return kv.Result{Err: err}
	}
	answers, err := n.collect(ctx, s, &to, op, nil)
	if err != nil {
		return kv.Result{Err: err}
	}
	return n.newestOf(answers)
}

func (n *Node) newestOf(answers []quorum.Answer) kv.Result {
	held := withoutFloors(answers)
	if at, _ := quorum.Newest(held, n.clock.Now()); at >= 0 {
		return kv.Result{Entry: held[at].Entry}
	}
	if at, _ := quorum.Newest(answers, n.clock.Now()); at >= 0 { // a write must exceed the eviction floors
		return kv.Result{Entry: kv.Entry{Version: answers[at].Entry.Version, Deleted: true}}
	}
	return kv.Result{Err: kv.ErrNotFound}
}

// decide judges an operation by what its key holds now, and err by which that is not known. It
// returns the entry to apply, which has the reading next of the clock in its stamp, and the
// result that the operation has then; where do is false there is nothing to apply.
func (n *Node) decide(op *kv.Op, old *kv.Entry, err error, next uint64, now int64) (e kv.Entry, result kv.Result, do bool) {
	if err != nil && !errors.Is(err, kv.ErrNotFound) {
		return kv.Entry{}, kv.Result{Err: unbegun(err)}, false
	}
	switch {
	case n.restores(op, old, next):
		n.retention.HoldForRestore()
		return n.judge(op, old, op.Version, now)
	case creates(op) && old.Version.Time >= next: // right behind a recent deletion, and before what follows that
		next = old.Version.Time + 1 + rand.Uint64N(1<<10)
	}
	v := n.stamp(next, old.Version)
	if !attempt.Allows(op, v) {
		return kv.Entry{}, kv.Result{Err: attempt.ErrExpired}, false
	}
	return n.judge(op, old, v, now)
}

// restores reports whether an operation brings a version of its own, from a backup, and may keep it.
// To the replicas it is then a write that comes late. So nothing must be known of its key, nor have
// been dropped since; and it must be older than a new stamp, so that clients' writes replace it.
func (n *Node) restores(op *kv.Op, old *kv.Entry, next uint64) bool {
	return creates(op) && old.Version.IsZero() && n.replica.Threshold(op.Key) < op.Version.Time && op.Version.Time < next
}

// judge is decide where it is known what the key holds, and the stamp is there.
func (n *Node) judge(op *kv.Op, old *kv.Entry, v kv.Version, now int64) (e kv.Entry, result kv.Result, do bool) {
	old, err := n.gate.Admit(op, old, now)
	if err != nil {
		return kv.Entry{}, kv.Result{Err: err}, false
	}
	if op.If != nil && (!op.If.Holds(old, now) || n.mayBePurged(op, old)) {
		return kv.Entry{}, kv.Result{Entry: judged(*old, now), Err: kv.ErrPrecondition}, false
	}
	result.Existed = !old.Version.IsZero() && old.Live(now)
	if op.Verb == kv.Update {
		return n.update(op, old, v, result, now)
	}
	e = entryOf(op, v)
	result.Entry = e
	result.Entry.Value = nil
	return e, result, true
}

// stamp returns the version of the clock's reading next, or one above old where that is not.
// Callers let the clock observe old first, so that only a wrong clock's versions need the jump.
func (n *Node) stamp(next uint64, old kv.Version) kv.Version {
	if old.Time >= next {
		// The clock is behind what the stamp has to be above. A number drawn by lot keeps
		// two writes that begin from the same from getting the same stamp.
		next = old.Time + 1 + rand.Uint64N(maxLot)
	}
	return kv.Version{Time: next, Node: n.id}
}

// maxLot is how far above the clock a stamp may be drawn, in readings: a quarter
// of a second.
const maxLot = 1 << 24

// entryOf returns the entry that a Put or Delete leaves.
func entryOf(op *kv.Op, v kv.Version) kv.Entry {
	if op.Verb == kv.Delete {
		return kv.Entry{Key: op.Key, Version: v, Deleted: true}
	}
	e := op.Entry
	e.Version = v
	return e
}

// judged is the entry that is told of where a key stays as it is, without its value: none where
// the key counts as one that never was.
func judged(e kv.Entry, now int64) kv.Entry {
	if e.Expired(now) {
		return kv.Entry{}
	}
	e.Value = nil
	return e
}

// batchWrite is entries on their way to their replicas.
type batchWrite struct {
	n    *Node
	at   []int       // the operations that ops are of
	ops  []kv.Op     // Apply
	held []kv.Result // room for applyAlone
	// shared says that replicas may still be given the entries when the write is over: see own.
	shared bool
}

var batchWrites = sync.Pool{New: func() any { return new(batchWrite) }}

// newBatchWrite returns a write with room for so many entries. Its caller frees it.
func (n *Node) newBatchWrite(entries int) *batchWrite {
	w := batchWrites.Get().(*batchWrite)
	w.n, w.at, w.ops = n, slices.Grow(w.at, entries), slices.Grow(w.ops, entries)
	return w
}

// free keeps for reuse what nobody refers to any more.
func (w *batchWrite) free() {
	if w.shared {
		w.ops, w.held = nil, nil
	}
	clear(w.ops)
	clear(w.held)
	*w = batchWrite{at: w.at[:0], ops: w.ops[:0], held: w.held[:0]}
	batchWrites.Put(w)
}

// apply has the entries applied by their replicas, and completes the results of
// the operations that they come from. Under a ring that has changed meanwhile
// it tries again: the same entries under the same stamps.
func (w *batchWrite) apply(ctx context.Context, a *admission, results []kv.Result) {
	err := w.n.retry(ctx, a, func() error {
		if w.n.allAlone(a.s, w.ops) {
			w.applyAlone(ctx, a.s, results)
			return nil
		}
		to := w.reach(a.s, results)
		w.own()
		return w.replicate(ctx, a.s, to, results)
	})
	if err != nil {
		for _, at := range w.at {
			results[at].Err = err
		}
	}
}

// unclear turns a refusal into the error of a write that some may have applied.
func unclear(err error) error { return fmt.Errorf("%w: %s", peer.ErrUnavailable, err.Error()) }

// reach finds the replicas of each entry. Operations that ask for more than
// there are fail.
func (w *batchWrite) reach(s *topology.State, results []kv.Result) []topology.ReplicaPlan {
	to, kept := make([]topology.ReplicaPlan, 0, len(w.ops)), make([]int, 0, len(w.ops))
	var r topology.ReplicaPlan
	var err error
	partition, need := -1, 0 // that r is for: a bulk load has many in a row
	for i := range w.ops {
		if p := s.Ring.Partition(w.ops[i].Key); p != partition || w.ops[i].Need != need {
			partition, need = p, w.ops[i].Need
			r, err = topology.ReplicasOf(s, partition, need, w.n.id)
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

// keep drops all entries but those. Replicas may still be given what there was.
func (w *batchWrite) keep(which []int) {
	at, ops := make([]int, len(which)), make([]kv.Op, len(which))
	for i, from := range which {
		at[i], ops[i] = w.at[from], w.ops[from]
	}
	w.at, w.ops = at, ops
}

// own copies the entries' bytes, once: replicas are still given them when the
// operation is over.
func (w *batchWrite) own() {
	if w.shared {
		return
	}
	w.shared = true
	all := make([]byte, 0, bytesOf(w.ops))
	take := func(b []byte) []byte {
		at := len(all)
		all = append(all, b...)
		return all[at:len(all):len(all)]
	}
	for i := range w.ops {
		w.ops[i].Key, w.ops[i].Value = take(w.ops[i].Key), take(w.ops[i].Value)
	}
}

// replicate has the entries applied under one state. Where some are refused, for the ring has
// changed, these are left, and it returns peer.ErrStale.
func (w *batchWrite) replicate(ctx context.Context, s *topology.State, to []topology.ReplicaPlan, results []kv.Result) (stale error) {
	r := w.n.newRound(s, w.ops, to, nil)
	r.run(ctx)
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
		results[at].Entry, results[at].Existed = kv.Entry{Version: w.ops[i].Version}, false
		if said := r.said(i); said.contended() {
			results[at].Err = contended(err)
		}
	}
	if stale != nil {
		w.keep(left)
	}
	return stale
}

// applyAlone is replicate where this node is the only replica. Where others were
// given the entries before, under another ring, a refusal leaves them unclear.
func (w *batchWrite) applyAlone(ctx context.Context, s *topology.State, results []kv.Result) {
	given := w.shared
	if w.n.stall.MayStall {
		w.own()
	}
	w.held = slices.Grow(w.held, len(w.ops))[:len(w.ops)]
	held := w.held
	call := peer.Call{Lane: peer.ReplicaWrites, Ring: s.Version(), Ops: w.ops, Results: held}
	if err := w.n.call(ctx, &s.Ring.Members()[s.Self], &call); err != nil {
		held = make([]kv.Result, len(w.ops))
		kv.FailAll(held, err)
	}
	for i, at := range w.at {
		results[at].Receipt = kv.Receipt{N: 1, Need: 1, Ring: s.Version()}
		results[at] = concluded(results[at], &held[i], w.ops[i].Version, !given)
		if err := results[at].Err; err != nil && given {
			results[at].Err = unclear(err)
		}
	}
}
