package coordinator

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/thunderdb/thunderdb/internal/base/sizegate"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/caspaxos"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/quorum"
	"github.com/thunderdb/thunderdb/node/topology"
)

// This file connects package caspaxos to the node's clock, locks and replicas.

func newProposer(n *Coordinator) *caspaxos.Proposer {
	return caspaxos.New(caspaxos.Config{
		Now: n.Clock.Now, Evaluate: n.evaluator.evaluate, BackOff: BackOff,
		Stamp: func(ctx context.Context, above kv.Version) (kv.Version, error) {
			n.HLC.Observe(above.Time)
			next, err := n.Clock.Stamp(ctx, 1)
			return n.evaluator.versionAbove(next, above), unbegun(err)
		},
	})
}

// acceptors is the replicas of all keys under one ring state.
type acceptors struct {
	n *Coordinator
	s *topology.State
	// survivors selects the quorums of [topology.ReplicaPlan.UseSurvivors]. It is only for restamp.
	survivors bool
	// holders, if not empty, is replicas of which every quorum must include one. It is only for rewrite,
	// which would otherwise lose a write that fewer than a majority have acknowledged.
	holders quorum.Mask
}

const (
	// batchValueBytes bounds the values that one batch evaluates, estimated by the local copies.
	// Each replica's copy is in memory meanwhile, and each operation may return one.
	batchValueBytes = 4 << 20
	// unknownValueBytes is the estimate for a key whose local copy cannot be read.
	unknownValueBytes = batchValueBytes / 16
)

// propose coordinates a prefix of ops, which depend on their keys' entries and have the same Need.
// It returns the length of that prefix, at least 1. from is as in admission.
func (a acceptors) propose(ctx context.Context, from string, ops []kv.Op, results []kv.Result) (count int) {
	_, err := topology.ReplicasOf(a.s, a.s.Ring.Partition(ops[0].Key), ops[0].Need, a.n.Self.ID)
	if err == nil {
		err = a.n.checkClock(a.s, ops)
	}
	if err == nil {
		err = a.n.admitValues(ctx, ops, func(expected int) (err error) {
			count, err = a.lockAndPropose(ctx, from, ops, results, expected)
			return err
		})
	}
	if err != nil {
		kv.FailAll(results, unbegun(err))
		return len(ops)
	}
	return count
}

// lockAndPropose is propose for operations that admitValues has admitted. After an error none has run.
func (a acceptors) lockAndPropose(ctx context.Context, from string, ops []kv.Op, results []kv.Result, expected int) (int, error) {
	unlock, err := a.n.locks.all(ctx, ops)
	if err != nil {
		return 0, err
	}
	defer unlock()
	local, count, large := a.localCopies(ctx, ops)
	if err := a.n.checkEstimate(expected, large); err != nil {
		return 0, err
	}
	a.n.extendTickets(ctx, from, ops[:count])
	a.n.proposer.Run(ctx, a, ops[:count], results[:count], local)
	for i := range count {
		redactFailure(&ops[i], &results[i])
	}
	return count, nil
}

// localCopies reads this node's copies of the keys. It returns how many of ops fit into a batch, and the
// bytes of the large values among them.
func (a acceptors) localCopies(ctx context.Context, ops []kv.Op) (local func(key []byte) kv.Entry, count, large int) {
	index, gets := make(map[string]int, len(ops)), make([]kv.Op, 0, len(ops))
	for i := range ops {
		if _, seen := index[string(ops[i].Key)]; !seen {
			index[string(ops[i].Key)], gets = len(gets), append(gets, kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: ops[i].Key}})
		}
	}
	found := make([]kv.Result, len(gets))
	a.n.Replica.RecallWithin(ctx, gets, found, batchValueBytes)
	for size := 0; count < len(ops) && size < batchValueBytes; count++ {
		r := &found[index[string(ops[count].Key)]]
		a.n.LargeValues.Record(ops[count].Key, len(r.Entry.Value))
		large += sizegate.Weight(len(r.Entry.Value))
		if size += len(r.Entry.Value); r.Err != nil && !errors.Is(r.Err, kv.ErrNotFound) {
			size += unknownValueBytes
		}
	}
	return func(key []byte) kv.Entry { return found[index[string(key)]].Entry }, count, large
}

// restamp gives a key's entry a new version, which ends the promises to writers that have failed.
// It does not lock the key, because a batch that holds the lock may be the reader that needs it.
func (a acceptors) restamp(ctx context.Context, key []byte) error {
	return a.barrier(ctx, key, kv.Version{})
}

// barrier is restamp, but leaves a key alone if a majority holds at least a non-zero version.
func (a acceptors) barrier(ctx context.Context, key []byte, version kv.Version) error {
	var result [1]kv.Result
	a.n.proposer.Run(ctx, a, []kv.Op{{Verb: kv.Barrier, Entry: kv.Entry{Key: key, Version: version}}}, result[:], func([]byte) kv.Entry { return kv.Entry{} })
	if errors.Is(result[0].Err, kv.ErrConflict) {
		return overtaken(result[0].Err)
	}
	return result[0].Err
}

// Read implements [caspaxos.Replicas].
func (a acceptors) Read(ctx context.Context, ops []kv.Op) []kv.Result {
	results := make([]kv.Result, len(ops))
	if len(ops) == 1 {
		results[0] = a.n.get(ctx, a.s, &ops[0], nil)
	} else {
		a.n.getAll(ctx, &admission{s: a.s}, ops, results)
	}
	for i := range results {
		results[i].Err = unbegun(results[i].Err)
	}
	return results
}

// run performs a round that needs a majority, or as many replicas as an operation asks for if
// that is more.
func (a acceptors) run(ctx context.Context, ops []kv.Op) *round {
	to := make([]topology.ReplicaPlan, len(ops))
	for i := range ops {
		p := a.s.Ring.Partition(ops[i].Key)
		to[i], _ = topology.ReplicasOf(a.s, p, 0, a.n.Self.ID) // a majority can always be asked for
		if ops[i].Need != 0 {
			wider, _ := topology.ReplicasOf(a.s, p, ops[i].Need, a.n.Self.ID) // propose has checked it
			for g := range wider.Write {
				to[i].Write[g].Need = max(to[i].Write[g].Need, wider.Write[g].Need)
			}
		}
		if a.survivors {
			to[i].UseSurvivors(a.s)
		}
		if a.holders != 0 {
			to[i].Write = slices.Insert(to[i].Write, 0, quorum.Group{Of: a.holders, Need: 1})
		}
	}
	r := a.n.newRound(a.s, ops, to, 0)
	if len(ops) > 0 && ops[0].Verb == kv.Apply { // each proposal has a new version
		r.run(ctx, newWrites)
	} else {
		r.run(ctx, notNew)
	}
	return r
}

// Prepare implements [caspaxos.Replicas].
func (a acceptors) Prepare(ctx context.Context, ops []kv.Op) caspaxos.Promises {
	return &promises{round: a.run(ctx, ops), found: make([]preparedEntry, len(ops))}
}

// Accept implements [caspaxos.Replicas].
func (a acceptors) Accept(ctx context.Context, ops []kv.Op) []kv.Result {
	if !a.n.exactlyOnce() {
		for i := range ops {
			ops[i].Tag = nil // older replicas cannot decode a trace
		}
	}
	r, results := a.run(ctx, ops), make([]kv.Result, len(ops))
	for i := range results {
		results[i].Receipt, results[i].Err = r.outcome(ctx, i)
	}
	if !slices.ContainsFunc(results, func(result kv.Result) bool { return result.Err != nil }) {
		return results
	}
	r.awaitStragglers(ctx)
	for i := range results {
		votes := r.snapshot(i)
		results[i].Err = votes.proposalError(results[i].Err)
	}
	return results
}

// promises is a finished prepare round.
type promises struct {
	*round
	found  []preparedEntry // filled by Result
	waited bool            // for the replicas beyond a majority
}

// preparedEntry is the newest entry that a prepare round has found, and its holders.
type preparedEntry struct {
	entry   kv.Entry
	holders quorum.Mask
	floor   kv.Version // if not zero, the key counts as evicted, but a replica may still hold it
}

// Result implements [caspaxos.Promises].
func (p *promises) Result(ctx context.Context, i int) kv.Result {
	_, err := p.outcome(ctx, i)
	switch said := p.snapshot(i); {
	case err == nil:
		if p.found[i], err = p.newestUnevicted(ctx, i, said.answers); err != nil {
			break
		}
		p.found[i].entry.Key = p.ops[i].Key
		return kv.Result{Entry: p.found[i].entry, Receipt: kv.Receipt{N: p.plans[i].N, Need: p.plans[i].Read.Need, Ring: p.s.Version()}}
	case said.inAny(anyPromise) != 0 && !errors.Is(err, peer.ErrStale):
		return kv.Result{Entry: kv.Entry{Version: said.ballot}, Err: fmt.Errorf("%q: %w", p.ops[i].Key, kv.ErrConflict)}
	case said.lacksSpace(): // no space to save a promise
		return kv.Result{Err: said.errorOf(full)}
	}
	return kv.Result{Err: unbegun(err)}
}

// newestPromised returns the newest of the answers. It may be restamped, which cannot be undone,
// so it keeps its value until it has expired by the clocks of a majority.
func newestPromised(answers []quorum.Answer, n *Coordinator) preparedEntry {
	if at, holders := quorum.Newest(answers, n.Clock.Passed()); at >= 0 {
		return preparedEntry{entry: answers[at].Entry, holders: holders}
	}
	return preparedEntry{}
}

// Floor implements [caspaxos.Promises].
func (p *promises) Floor(i int) kv.Version { return p.found[i].floor }

// Stable implements [caspaxos.Promises].
func (p *promises) Stable(ctx context.Context, i int) bool {
	found, to := &p.found[i], &p.plans[i]
	if !found.floor.IsZero() {
		return false
	}
	return found.entry.Version.IsZero() || to.Write.Reached(found.holders) ||
		to.Write.Reached(p.c.holders(ctx, p.s, to, &found.entry, found.holders))
}

// Withdraw implements [caspaxos.Promises]. It waits for the last promise, which a withdrawal must
// not overtake. A replica that misses it settles the promise later.
func (p *promises) Withdraw(ctx context.Context, which []int) {
	ops := make([]kv.Op, len(which))
	for i, at := range which {
		ops[i] = kv.Op{Verb: kv.Withdraw, Entry: p.ops[at].Entry}
	}
	ctx = context.WithoutCancel(ctx)
	p.c.Self.Background.Go(func() {
		<-p.ended
		ctx, cancel := context.WithTimeout(ctx, p.c.Self.Timeout)
		defer cancel()
		acceptors{n: p.c, s: p.s}.run(ctx, ops)
	})
}

// unbegun marks the failure of a write that was sent to no replica as peer.ErrNotSent.
func unbegun(err error) error {
	switch {
	case err == nil, errors.Is(err, peer.ErrNotSent):
	case errors.Is(err, peer.ErrUnavailable):
		return peer.NotSent(err)
	case errors.Is(err, context.DeadlineExceeded):
		return peer.NotSent(fmt.Errorf("%w: %w", peer.ErrUnavailable, err))
	}
	return err
}
