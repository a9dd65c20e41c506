package coordinator

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/replica"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/quorum"
)

// promises is a prepare round of Paxos that has been decided.
type promises struct {
	*round
	found  []preparedEntry // Result fills it, by operation.
	waited bool            // It says that the replicas beyond a majority have been waited for.
	// withDamaged says that damaged replicas were invited.
	withDamaged bool
	// doubtsFormer enables withoutLeftovers. The plans then have exactly one write quorum for each live ring.
	doubtsFormer bool
}

// preparedEntry is the newest entry that a prepare round has found for a key.
type preparedEntry struct {
	entry   kv.Entry
	holders quorum.Mask
	floor   kv.Version // Unless it is zero, the key counts as evicted, although a replica may still hold it.
}

// Result implements [caspaxos.Promises].
func (p *promises) Result(ctx context.Context, i int) kv.Result {
	key := p.ops[i].Key
	_, err := p.outcome(ctx, i)
	votes := p.snapshot(i)
	if err != nil && showsOutage(&votes) {
		p.c.outages.add(p.s.Ring.Partition(key))
	}
	switch {
	case err == nil && p.withDamaged && p.c.readsHaveMoved(p.s):
		return kv.Result{Err: notSent(errReadsMoved)}
	case err == nil:
	case votes.inAny(anyPromise) != 0 && !errors.Is(err, peer.ErrStale):
		return kv.Result{Entry: kv.Entry{Version: votes.ballot}, Err: fmt.Errorf("%q: %w", key, kv.ErrConflict)}
	case votes.lacksSpace(): // The stores cannot save a promise.
		return kv.Result{Err: votes.errorOf(full)}
	default:
		return kv.Result{Err: notSent(err)}
	}

	p.found[i], err = p.newestUnevicted(ctx, i, p.withoutLeftovers(i, votes.answers))
	if err != nil {
		return kv.Result{Err: notSent(err)}
	}
	p.found[i].entry.Key = key
	plan := &p.plans[i]
	return kv.Result{Entry: p.found[i].entry, Receipt: kv.Receipt{N: plan.N, Need: plan.Read.Need, Ring: p.s.Version()}}
}

// withoutLeftovers removes the answers of former replicas if no other answer has an entry. A node that has already
// dropped their ring may have purged the key's tombstone without them. The remaining answers include a majority
// of the ring that is read, which would hold any acknowledged value.
func (p *promises) withoutLeftovers(i int, answers []quorum.Answer) []quorum.Answer {
	if !p.doubtsFormer {
		return answers
	}
	var current quorum.Mask
	for at, live := range p.s.Live {
		if live.Version() >= p.s.Read.Version() {
			current |= p.plans[i].Write[at].Of
		}
	}
	if slices.ContainsFunc(answers, func(a quorum.Answer) bool { return current.Has(a.Replica) && !replica.Missing(&a.Entry) }) {
		return answers
	}
	return slices.DeleteFunc(answers, func(a quorum.Answer) bool { return !current.Has(a.Replica) })
}

// newestToRestamp returns the newest of the answers. That entry may get a new version, which cannot be
// undone, so it keeps its value until it has expired by the clocks of a majority.
func (c *Coordinator) newestToRestamp(answers []quorum.Answer) preparedEntry {
	at, holders := quorum.Newest(answers, c.Clock.Passed())
	if at < 0 {
		return preparedEntry{}
	}
	return preparedEntry{entry: answers[at].Entry, holders: holders}
}

// Floor implements [caspaxos.Promises].
func (p *promises) Floor(i int) kv.Version { return p.found[i].floor }

// Stable implements [caspaxos.Promises].
func (p *promises) Stable(ctx context.Context, i int) bool {
	found := &p.found[i]
	plan := &p.plans[i]
	if !found.floor.IsZero() {
		return false
	}
	if found.entry.Version.IsZero() || plan.Write.Reached(found.holders) {
		return true
	}
	holders := p.c.findHolders(ctx, p.s, plan, &found.entry, found.holders)
	return plan.Write.Reached(holders)
}

// Withdraw implements [caspaxos.Promises]. A withdrawal must not overtake its promise, so it is sent once
// all calls of the prepare round have ended. A replica that misses it settles the promise later.
func (p *promises) Withdraw(ctx context.Context, which []int) {
	ops := make([]kv.Op, len(which))
	for i, index := range which {
		ops[i] = kv.Op{Verb: kv.Withdraw, Entry: p.ops[index].Entry}
	}
	ctx = context.WithoutCancel(ctx)
	p.c.Self.Background.Go(func() {
		<-p.ended
		ctx, cancel := context.WithTimeout(ctx, p.c.Self.Timeout)
		defer cancel()
		acceptors{c: p.c, s: p.s}.runRound(ctx, ops, notNew)
	})
}
