package coordinator

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/bits"
	"math/rand/v2"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/transfer"
	"github.com/thunderdb/thunderdb/internal/vocab/opkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/attempt"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/quorum"
	"github.com/thunderdb/thunderdb/node/topology"
)

// A read is coordinated in two steps:
//
//  1. Ask a quorum of the ring that is read: one replica for the value, the others for the version.
//  2. Unless the answers show the newest entry on a write quorum of every live ring, repair it first.
//     Otherwise a later read could miss it.

// get reads a key. With kv.ErrNotFound it returns the tombstone of a deleted key, but nothing for an expired one.
func (n *Coordinator) get(ctx context.Context, s *topology.State, op *kv.Op, dst []byte) kv.Result {
	var blocked kv.Version // what a promise keeps from being written back
	var since time.Time
	for attempt := 0; ; attempt++ {
		e, receipt, err := n.find(ctx, s, op, dst)
		switch {
		case errors.Is(err, errEvicted):
			err = cmp.Or(acceptors{n: n, s: s}.restamp(ctx, op.Key), err)
		case !errors.Is(err, errPromised):
		case e.Version != blocked:
			blocked, since = e.Version, time.Now()
		case time.Since(since) > promisePatience:
			failed := acceptors{n: n, s: s}.restamp(ctx, op.Key)
			if !errors.Is(failed, kv.ErrFull) { // otherwise the next attempt knows which stores are full
				err = cmp.Or(failed, err)
			}
		}
		if !errors.Is(err, errOvertaken) || !BackOff(ctx, attempt) {
			return n.shown(op, e, receipt, err)
		}
	}
}

// errOvertaken says that what was read has been replaced before it was confirmed.
var errOvertaken = fmt.Errorf("%w: overtaken by a newer write", peer.ErrUnavailable)

// errPromised is errOvertaken if the newer write has only been promised so far. A reader waits
// for it, because restamping the key would make that write fail.
var errPromised = fmt.Errorf("%w that is in progress", errOvertaken)

// promisePatience is how long a reader waits before it assumes that the writer has failed.
const promisePatience = 100 * time.Millisecond

// overtaken returns errOvertaken, with how that showed.
func overtaken(err error) error { return fmt.Errorf("%w: %s", errOvertaken, err.Error()) }

const (
	maxOvertaken = 100                    // retries of an operation that concurrent writes overtake
	backOffStep  = 100 * time.Microsecond // the growth of the pause: a quarter of a second in total
)

// BackOff waits before such a retry, and reports whether to make it. The pause is random, or coordinators
// would keep overtaking each other like the duelling proposers of Paxos.
func BackOff(ctx context.Context, attempt int) bool {
	if attempt >= maxOvertaken {
		return false
	}
	time.Sleep(rand.N(1 + time.Duration(attempt)*backOffStep))
	return ctx.Err() == nil
}

// shown returns the result of reading a key whose newest entry is e.
func (n *Coordinator) shown(op *kv.Op, e kv.Entry, receipt kv.Receipt, err error) kv.Result {
	switch {
	case err != nil:
		return kv.Result{Receipt: receipt, Err: err}
	case n.evaluator.mayBePurged(op, &e):
		e = kv.Entry{Key: op.Key, Version: kv.Version{Time: n.evaluator.purgedBelow(op.Key)}, Deleted: true}
		return kv.Result{Entry: e, Receipt: receipt, Err: kv.ErrNotFound}
	case opkind.SeesTombstones(op) && e.Expired(n.Clock.Now()):
		e.Deleted, e.Value = true, nil
		return kv.Result{Entry: e, Receipt: receipt, Err: kv.ErrNotFound}
	case e.Version.IsZero(), e.Expires != 0 && e.Expired(n.Clock.Now()):
		return kv.Result{Receipt: receipt, Err: kv.ErrNotFound}
	case e.Deleted:
		return kv.Result{Entry: e, Receipt: receipt, Err: kv.ErrNotFound}
	}
	return kv.Result{Entry: e, Receipt: receipt}
}

// find returns the newest entry of a key, or the zero Entry. After errOvertaken it must be retried.
func (n *Coordinator) find(ctx context.Context, s *topology.State, op *kv.Op, dst []byte) (kv.Entry, kv.Receipt, error) {
	p := s.Ring.Partition(op.Key)
	if alone(s, p) && op.Need <= 1 {
		e, err := n.Replica.Get(ctx, op, dst)
		n.Eviction.Touch(op.Key)
		return foundAlone(s, e, err)
	}
	to, err := topology.ReplicasOf(s, p, op.Need, n.Self.ID)
	if err != nil {
		return kv.Entry{}, kv.Receipt{N: 1, Need: 1, Ring: s.Version()}, err
	}
	return n.findAmong(ctx, s, &to, op, dst)
}

// findAmong is find for a key with several replicas.
func (n *Coordinator) findAmong(ctx context.Context, s *topology.State, to *topology.ReplicaPlan, op *kv.Op, dst []byte) (kv.Entry, kv.Receipt, error) {
	receipt := kv.Receipt{N: to.N, Need: to.Read.Need, Ring: s.Version()}
	answers, err := n.collect(ctx, s, to, op, dst)
	receipt.Answered = len(answers)
	if err == nil {
		answers, err = n.dropEvicted(ctx, s, to, op.Key, answers)
	}
	if err != nil {
		return kv.Entry{}, receipt, err
	}
	at, holders := quorum.Newest(answers, n.Clock.Now())
	if at < 0 {
		return kv.Entry{}, receipt, nil
	}
	e := answers[at].Entry
	firm := !to.Certain() || to.Write.Reached(holders)
	if !e.Deleted && !answers[at].Full && (opkind.WantsValue(op) || !firm) {
		if e, holders, err = n.fetch(ctx, s, to, &e, holders); err != nil {
			return kv.Entry{}, receipt, err
		}
		firm = !to.Certain() || to.Write.Reached(holders)
	}
	e.Key = op.Key
	if firm {
		return e, receipt, nil
	}
	e, receipt.Repaired, err = n.confirm(ctx, s, to, e, holders)
	if n.repairLacksSpace(to, err) && (to.Read.Of&^holders).Count() >= to.Read.Need {
		return n.findWithout(ctx, s, *to, op, dst, holders)
	}
	return e, receipt, err
}

// foundAlone converts the only replica's answer to the results of find.
func foundAlone(s *topology.State, e kv.Entry, err error) (kv.Entry, kv.Receipt, error) {
	receipt := kv.Receipt{N: 1, Need: 1, Ring: s.Version()}
	if err == nil || errors.Is(err, kv.ErrNotFound) {
		receipt.Answered, err = 1, nil
	}
	return e, receipt, err
}

// fetchPatience is how long one replica may make no progress in returning a value that another may also have.
const fetchPatience = 2 * time.Second

// fetch reads e's value from one of its holders. It returns that entry or a newer one, and its known holders.
func (n *Coordinator) fetch(ctx context.Context, s *topology.State, to *topology.ReplicaPlan, e *kv.Entry, holders quorum.Mask) (kv.Entry, quorum.Mask, error) {
	if own, ok := n.awaitArrival(ctx, s, to, e); ok {
		return own, holders.With(to.Self), nil
	}
	var faults []error
	for at, m := range to.Members {
		if !holders.Has(at) {
			continue
		}
		short, cancel := transfer.WithTimeout(ctx, fetchPatience, func() time.Time { return n.Transport.LastTransfer(m.Name) })
		r := n.Transport.Ask(short, s, m, kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: e.Key}})
		cancel()
		switch {
		case errors.Is(r.Err, peer.ErrStale):
			return kv.Entry{}, 0, r.Err
		case errors.Is(r.Err, kv.ErrNotFound): // it was dropped since, or its partition has moved
			return kv.Entry{}, 0, errOvertaken
		case errors.Is(r.Err, peer.ErrUnavailable) && holders.Count() == 1 && ctx.Err() == nil:
			return kv.Entry{}, 0, overtaken(r.Err) // another majority may do without that replica
		case r.Err != nil:
			faults = append(faults, r.Err)
		case r.Entry.Version == e.Version:
			return r.Entry, holders, nil
		default:
			return r.Entry, quorum.Mask(0).With(at), nil
		}
	}
	return kv.Entry{}, 0, &quorumError{key: bytes.Clone(e.Key), faults: faults, receipt: kv.Receipt{N: to.N, Need: to.Read.Need}}
}

// confirm repairs an entry onto a write quorum. It returns the entry and the number of repaired replicas.
func (n *Coordinator) confirm(
	ctx context.Context, s *topology.State, to *topology.ReplicaPlan, e kv.Entry, holders quorum.Mask,
) (kv.Entry, int, error) {
	held := e
	held.Key, held.Value = bytes.Clone(e.Key), bytes.Clone(e.Value)
	trace, err := acceptors{n: n, s: s}.traceOf(ctx, to, &held, holders)
	if err != nil {
		return kv.Entry{}, 0, err
	}
	repaired := 0
	if len(held.Value) >= transfer.Large {
		holders, repaired = n.repairWithoutTransfer(ctx, s, to, &held, trace, holders)
		if to.Write.Reached(holders) {
			n.ReadRepairs.Add(int64(repaired))
			return e, repaired, nil
		}
	}
	r := n.repairRound(ctx, s, to, held, trace, holders)
	receipt, err := r.outcome(ctx, 0)
	repaired += receipt.Answered - (holders & to.Write[len(to.Write)-1].Of).Count()
	switch said := r.snapshot(0); {
	case err == nil:
		if said.in(belowFloor) != 0 {
			n.passFloors(ctx, s, held, said.in(stored))
		}
		n.ReadRepairs.Add(int64(repaired))
		return e, repaired, nil
	case errors.Is(err, peer.ErrStale):
		return kv.Entry{}, 0, err
	case said.evicted:
		return kv.Entry{}, 0, errEvicted
	case said.inAny(anyNewer) != 0:
		return kv.Entry{}, 0, overtaken(err)
	case said.onlyFloors():
		if failed := (acceptors{n: n, s: s, holders: said.in(stored)}).rewrite(ctx, &held); failed != nil {
			err = failed
		}
		return kv.Entry{}, 0, overtaken(err)
	case said.inAny(anyPromise) != 0:
		return e, 0, errPromised
	case to.Write.Reached(n.holders(ctx, s, to, &held, holders)):
		return e, 0, nil
	case said.inAny(anyNoSpace) != 0:
		return kv.Entry{}, 0, fmt.Errorf("%w: %w", errUnrepairable, err)
	}
	return kv.Entry{}, 0, fmt.Errorf("read repair: %w", err)
}

// holders returns the replicas that have an entry, asking all but the known ones. A read falls back on it
// if its repair fails, as on full stores.
func (n *Coordinator) holders(ctx context.Context, s *topology.State, to *topology.ReplicaPlan, e *kv.Entry, known quorum.Mask) quorum.Mask {
	found := make([]bool, len(to.Members))
	inParallel(len(to.Members), func(at int) func() {
		if known.Has(at) || n.Transport.suspects(to.Members[at]) {
			return nil
		}
		return func() {
			r := n.Transport.Ask(ctx, s, to.Members[at], opkind.NewRead(e.Key, false))
			found[at] = r.Err == nil && r.Entry.Version == e.Version
		}
	})
	for at, does := range found {
		if does {
			known = known.With(at)
		}
	}
	return known
}

// traceOf returns the trace for a read repair of a new entry that only one other replica is known to
// hold. That may be its coordinator, and if it dies, the repaired copy is all the evidence left.
func (a acceptors) traceOf(ctx context.Context, to *topology.ReplicaPlan, e *kv.Entry, holders quorum.Mask) ([]byte, error) {
	at := bits.TrailingZeros64(uint64(holders))
	if holders.Count() > 1 || at == to.Self || time.UnixMilli(a.n.Clock.Now()).Sub(e.Version.Wall()) > attempt.MaxWindow || !a.n.exactlyOnce() {
		return nil, nil
	}
	r := a.n.Transport.Ask(ctx, a.s, to.Members[at], kv.Op{Verb: kv.Trace, Entry: kv.Entry{Key: e.Key, Version: e.Version}})
	if errors.Is(r.Err, peer.ErrUnavailable) {
		return nil, overtaken(r.Err) // another majority may do without that replica
	}
	return r.Entry.Value, r.Err
}
