package node

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/maintenance"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/quorum"
	"github.com/thunderdb/thunderdb/node/topology"
)

// How a write that depends on what its key holds is coordinated where there are several
// replicas (CASPaxos: Rystsov, 2018). It has a condition, or is an Update.
//
//  0. Where there is a condition, the key is read. Where it does not hold then, nothing else
//     is done.
//  1. A majority of the replicas under each live ring version promises to take
//     nothing of the key that is older than a new stamp, and tells what it holds.
//  2. The operation is judged by the newest of that.
//  3. What follows is applied under the promised stamp: the new entry; or, where
//     the key is to stay as it is, and what it was judged by is not held by
//     enough to stay, that once more.
//
// Step 1 is left out where this node has changed the key a moment ago: see follow.go. All begins
// again where another write was faster, and nobody has taken anything of this one.

// depends reports whether what an operation does depends on what its key holds.
func depends(op *kv.Op) bool { return op.If != nil || op.Verb == kv.Update }

// writeIf coordinates a write that depends on what its key holds, where others hold that, too.
func (n *Node) writeIf(ctx context.Context, s *topology.State, op *kv.Op) kv.Result {
	lock, err := n.locks.one(ctx, op.Key)
	if err != nil {
		return kv.Result{Err: err}
	}
	defer func() { <-lock }()
	if op.If != nil {
		found := n.get(ctx, s, &kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: op.Key}, Blind: true, If: op.If}, nil)
		if found.Err != nil && !errors.Is(found.Err, kv.ErrNotFound) {
			return kv.Result{Err: unbegun(found.Err)}
		}
		if now := n.clock.Now(); !op.If.Holds(&found.Entry, now) {
			return kv.Result{Entry: judged(found.Entry, now), Receipt: found.Receipt, Err: kv.ErrPrecondition}
		}
	}
	for attempt := 0; ; attempt++ {
		result := n.tryIf(ctx, s, op)
		if !errors.Is(result.Err, kv.ErrConflict) || !backOff(ctx, attempt) {
			return result
		}
	}
}

// ballot is a stamp that was promised for a key, and what the key held.
type ballot struct {
	promised *round // nil where it needed none
	follows  int    // how many such there were in a row
	to       topology.ReplicaPlan
	stamp    kv.Version
	old      kv.Entry // the newest; zero where nobody holds anything
	holders  quorum.Mask
}

// tryIf is writeIf where the condition seems to hold. The error is kv.ErrConflict where another
// write was faster, and nothing was given to anybody.
func (n *Node) tryIf(ctx context.Context, s *topology.State, op *kv.Op) kv.Result {
	key := bytes.Clone(op.Key)
	var e kv.Entry
	var result kv.Result
	var err error
	b, do := n.follow(ctx, s, key)
	if do {
		e, result, do = n.judge(op, &b.old, b.stamp, n.clock.Now())
	}
	if !do { // or nothing would show that what it was judged by is still the newest
		if b, err = n.prepare(ctx, s, key, op.Need); err != nil {
			return kv.Result{Err: unbegun(err)}
		}
		e, result, do = n.judge(op, &b.old, b.stamp, n.clock.Now())
	}
	if !do {
		result.Receipt, err = n.keep(ctx, s, &b)
		if errors.Is(err, errOvertaken) {
			return n.tryIf(ctx, s, op) // nothing of op was given to anybody
		}
		if err != nil {
			return kv.Result{Receipt: result.Receipt, Err: err}
		}
		if !result.Entry.Version.IsZero() {
			result.Entry.Version = b.old.Version
		}
		return result
	}
	e.Key, e.Value = key, bytes.Clone(e.Value)
	receipt, err := n.accept(ctx, s, &b, &e, op.Need)
	if err != nil {
		return kv.Result{Receipt: receipt, Err: err}
	}
	n.remember(s, key, &b)
	result.Receipt = receipt
	return result
}

// keep ends a ballot after which its key is to stay as it is: later reads have to find what
// was judged. Its error is as that of accept.
func (n *Node) keep(ctx context.Context, s *topology.State, b *ballot) (kv.Receipt, error) {
	if n.stays(ctx, s, b) {
		n.withdraw(ctx, b.promised)
		return kv.Receipt{N: b.to.N, Need: b.to.Read.Need, Ring: s.Version()}, nil
	}
	b.old.Version = b.stamp
	return n.accept(ctx, s, b, &b.old, 0)
}

// stays reports whether what a ballot has found will be found by later reads,
// too: it is nothing, or held by enough, of whom some may have answered later.
func (n *Node) stays(ctx context.Context, s *topology.State, b *ballot) bool {
	return b.old.Version.IsZero() || b.to.Write.Reached(b.holders) ||
		b.to.Write.Reached(n.holders(ctx, s, &b.to, &b.old, b.holders))
}

// prepare has a majority promise a new stamp. The error is kv.ErrConflict where
// another write was faster, peer.ErrStale or peer.ErrUnavailable. Nothing is
// applied.
func (n *Node) prepare(ctx context.Context, s *topology.State, key []byte, asked int) (ballot, error) {
	p := s.Ring.Partition(key)
	if _, err := topology.ReplicasOf(s, p, asked, n.id); err != nil {
		return ballot{}, err
	}
	to, err := topology.ReplicasOf(s, p, 0, n.id)
	if err != nil {
		return ballot{}, err
	}
	var mine [1]kv.Result // only to begin high enough
	n.replica.Recall(ctx, []kv.Op{{Verb: kv.Get, Entry: kv.Entry{Key: key}, Blind: true}}, mine[:])
	above := mine[0].Entry.Version
	for attempt := 0; ; attempt++ {
		next, err := n.clock.Stamp(ctx, 1)
		if err != nil {
			return ballot{}, err
		}
		r := n.newRound(s, []kv.Op{{Verb: kv.Promise, Entry: kv.Entry{Key: key, Version: n.stamp(next, above)}}}, []topology.ReplicaPlan{to}, nil)
		r.run(ctx)
		if _, err = r.outcome(ctx, 0); err == nil {
			return ballotOf(r), nil
		}
		n.withdraw(ctx, r)
		switch {
		case errors.Is(err, peer.ErrStale), !r.said().barred:
			return ballot{}, err
		case attempt == maxPrepared:
			return ballot{}, fmt.Errorf("%q: %w", key, kv.ErrConflict)
		}
		above = r.said().met
	}
}

// unbegun returns the error of a write that was given to nobody, for it was promised nothing.
func unbegun(err error) error {
	if errors.Is(err, peer.ErrUnavailable) || errors.Is(err, context.DeadlineExceeded) {
		return peer.NotSent(fmt.Errorf("%w: %w", peer.ErrUnavailable, err))
	}
	return err
}

// maxPrepared is how often a promise is asked for anew, above what was in its
// way.
const maxPrepared = 2

// ballotOf returns what those hold who have given the promises of a round. That may be
// given a new stamp, which cannot be taken back: so it keeps its value until its time has
// passed for good.
func ballotOf(r *round) ballot {
	b := ballot{promised: r, to: r.to[0], stamp: r.ops[0].Version}
	answers := r.said().answers
	if at, holders := quorum.Newest(answers, r.node.clock.Passed()); at >= 0 {
		b.old, b.holders = answers[at].Entry, holders
		b.old.Key = r.ops[0].Key
	}
	return b
}

// withdraw gives back what a round has promised, when the last promise was given:
// nothing was applied under that stamp, and never will be. Nobody waits for it;
// who does not hear of it settles that later.
func (n *Node) withdraw(ctx context.Context, r *round) {
	ctx = context.WithoutCancel(ctx)
	n.background.Go(func() {
		<-r.ended
		ctx, cancel := context.WithTimeout(ctx, n.cfg.Timeout)
		defer cancel()
		op := r.ops[0]
		op.Verb = kv.Withdraw
		n.newRound(r.s, []kv.Op{op}, r.to, nil).run(ctx)
	})
}

// accept has an entry applied under the stamp that was promised. After an error some may hold
// it, but nobody does where that is kv.ErrConflict or peer.ErrStale. It is errOvertaken where a
// newer write was faster.
func (n *Node) accept(ctx context.Context, s *topology.State, b *ballot, e *kv.Entry, asked int) (kv.Receipt, error) {
	to := b.to
	if asked != 0 {
		wider, err := topology.ReplicasOf(s, s.Ring.Partition(e.Key), asked, n.id)
		if err != nil {
			return kv.Receipt{}, err
		}
		to.Write = slices.Clone(to.Write) // the ballot's own stay as they are
		for i := range to.Write {
			to.Write[i].Need = max(to.Write[i].Need, wider.Write[i].Need)
		}
	}
	r := n.newRound(s, []kv.Op{{Verb: kv.Apply, Entry: *e, Need: asked}}, []topology.ReplicaPlan{to}, nil)
	r.run(ctx)
	receipt, err := r.outcome(ctx, 0)
	if err == nil {
		return receipt, nil
	}
	stale, untaken := errors.Is(err, peer.ErrStale), r.untaken(ctx)
	switch said := r.said(); {
	case stale && untaken:
	case stale:
		err = unclear(err)
	case untaken:
		err = fmt.Errorf("%w: %s", kv.ErrConflict, err.Error())
	case said.over && (said.newer || said.barred):
		err = overtaken(err)
	}
	return receipt, err
}

// restamp gives what a key holds a new stamp, which ends promises to writers
// that failed half-way. It returns the entry and how many replicas were given
// it. The error is errOvertaken where a newer write was faster.
func (n *Node) restamp(ctx context.Context, s *topology.State, key []byte) (kv.Entry, int, error) {
	b, err := n.prepare(ctx, s, key, 0)
	if err != nil {
		return kv.Entry{}, 0, outrun(err)
	}
	e := b.old
	if e.Version.IsZero() {
		e = kv.Entry{Key: key, Deleted: true}
	}
	e.Version = b.stamp
	receipt, err := n.accept(ctx, s, &b, &e, 0)
	if err != nil {
		return kv.Entry{}, 0, outrun(err)
	}
	return e, receipt.Answered, nil
}

// outrun makes errOvertaken of kv.ErrConflict.
func outrun(err error) error {
	if errors.Is(err, kv.ErrConflict) {
		return overtaken(err)
	}
	return err
}

// coordinator is a node as maintenance needs it.
type coordinator struct{ n *Node }

var _ maintenance.Coordinator = coordinator{}

// Settle implements [maintenance.Coordinator].
func (c coordinator) Settle(ctx context.Context, key []byte) error {
	a, err := c.n.admit(ctx, 0, 0)
	if err != nil {
		return err
	}
	defer a.release()
	if !a.s.Holds(c.n.id, a.s.Ring.Partition(key)) {
		c.n.replica.Promises.Drop(key) // its vote counts no more, and what it holds is deleted
		return nil
	}
	_, _, err = c.n.restamp(ctx, a.s, key)
	return err
}

// Purge implements [maintenance.Coordinator].
func (c coordinator) Purge(ctx context.Context, s *topology.State, refs []kv.Ref) (purged int) {
	ops, to := make([]kv.Op, len(refs)), make([]topology.ReplicaPlan, len(refs))
	for i, ref := range refs {
		ops[i] = kv.Op{Verb: kv.Purge, Entry: kv.Entry{Key: ref.Key, Version: ref.Version}}
		to[i], _ = topology.ReplicasOf(s, s.Ring.Partition(ref.Key), kv.All, c.n.id) // all always can be asked for
	}
	r := c.n.newRound(s, ops, to, nil)
	r.run(ctx)
	for i := range ops {
		if _, err := r.outcome(ctx, i); err == nil {
			purged++
		}
	}
	return purged
}

// TakesPart implements [maintenance.Coordinator].
func (c coordinator) TakesPart() error { return c.n.takesPart() }
