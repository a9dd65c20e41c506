package coordinator

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/quorum"
	"github.com/thunderdb/thunderdb/node/topology"
)

// A read has two steps:
//
//  1. Ask a quorum of the ring that is read: one replica for the value, and the others for the version
//     (quorum_read.go).
//  2. Unless the answers show the newest entry on a write quorum of every live ring, repair it first
//     (read_repair.go). Otherwise a later read could miss it.

var (
	// errOvertaken says that an entry was replaced between those steps, so the read must start again.
	errOvertaken = fmt.Errorf("%w: overtaken by a newer write", peer.ErrUnavailable)
	// errPromised is an errOvertaken whose newer write has only been promised so far. A reader waits for
	// that write, because restamping the key would make it fail.
	errPromised = fmt.Errorf("%w that is in progress", errOvertaken)
	// errYielded is an errOvertaken of a restamp that has stopped retrying; see yieldAfter.
	errYielded = fmt.Errorf("%w under an outdated ring state", errOvertaken)
)

// overtaken returns errOvertaken with the text of its cause.
func overtaken(cause error) error { return fmt.Errorf("%w: %s", errOvertaken, cause.Error()) }

// promisePatience is how long a reader waits for a promised write before it assumes that the writer has failed.
const promisePatience = 100 * time.Millisecond

// get reads a key. With kv.ErrNotFound it returns the tombstone of a deleted key, but nothing for an expired one.
func (c *Coordinator) get(ctx context.Context, s *topology.State, op *kv.Op, dst []byte) kv.Result {
	var blocked kv.Version // A promise keeps this version from being repaired.
	var blockedSince time.Time
	for retries := 0; ; retries++ {
		e, receipt, err := c.find(ctx, s, op, dst)
		switch {
		case errors.Is(err, errEvicted):
			failed := acceptors{c: c, s: s}.restamp(ctx, op.Key)
			err = cmp.Or(failed, err)
		case !errors.Is(err, errPromised):
		case e.Version != blocked:
			blocked = e.Version
			blockedSince = time.Now()
		case time.Since(blockedSince) > promisePatience:
			failed := acceptors{c: c, s: s}.restamp(ctx, op.Key)
			if !errors.Is(failed, kv.ErrFull) { // After that error, the next attempt knows which stores are full.
				err = cmp.Or(failed, err)
			}
		}
		if !errors.Is(err, errOvertaken) || !BackOff(ctx, retries, 0) {
			return c.readResult(op, e, receipt, err)
		}
	}
}

// readResult returns the client's result for a read that has found e, or has failed with err.
func (c *Coordinator) readResult(op *kv.Op, e kv.Entry, receipt kv.Receipt, err error) kv.Result {
	switch {
	case err != nil:
		return kv.Result{Receipt: receipt, Err: err}
	case c.evaluator.mayBePurged(op, &e):
		return purgedResult(op, &e, receipt, c.evaluator.purgedBelow(op.Key))
	}
	return c.entryResult(op, e, receipt)
}

// purgedResult returns the result for a missing key whose writes below a Version.Time may have been purged.
func purgedResult(op *kv.Op, e *kv.Entry, receipt kv.Receipt, purgedBelow uint64) kv.Result {
	removedBelow := max(purgedBelow, e.Version.Time) // e may be the tombstone of a flush.
	tombstone := kv.Entry{Key: op.Key, Version: kv.Version{Time: removedBelow}, Deleted: true}
	return kv.Result{Entry: tombstone, Receipt: receipt, Err: kv.ErrNotFound}
}

// entryResult returns the result for a key's newest entry, which is zero if it has none.
func (c *Coordinator) entryResult(op *kv.Op, e kv.Entry, receipt kv.Receipt) kv.Result {
	switch {
	case opkind.SeesTombstones(op) && e.Expired(c.Clock.Now()):
		e.Deleted = true
		e.Value = nil
		return kv.Result{Entry: e, Receipt: receipt, Err: kv.ErrNotFound}
	case e.Version.IsZero(), e.Expires != 0 && e.Expired(c.Clock.Now()):
		return kv.Result{Receipt: receipt, Err: kv.ErrNotFound}
	case e.Deleted:
		return kv.Result{Entry: e, Receipt: receipt, Err: kv.ErrNotFound}
	}
	return kv.Result{Entry: e, Receipt: receipt}
}

// find returns the newest entry of a key, or the zero Entry. After errOvertaken it must be retried.
func (c *Coordinator) find(ctx context.Context, s *topology.State, op *kv.Op, dst []byte) (kv.Entry, kv.Receipt, error) {
	partition := s.Ring.Partition(op.Key)
	if alone(s, partition) && op.Need <= 1 {
		e, err := c.Replica.Get(ctx, op, dst)
		c.Eviction.Touch(op.Key)
		return foundAlone(s, e, err)
	}
	plan, err := topology.ReplicasOf(s, partition, op.Need, c.Self.ID)
	if err != nil {
		return kv.Entry{}, receiptAlone(s), err
	}
	return c.findAmong(ctx, s, &plan, op, dst)
}

// foundAlone converts the only replica's answer to the results of find.
func foundAlone(s *topology.State, e kv.Entry, err error) (kv.Entry, kv.Receipt, error) {
	receipt := receiptAlone(s)
	if !answered(err) {
		return e, receipt, err
	}
	receipt.Answered = 1
	return e, receipt, nil
}

// findAmong runs the two steps of a read on the replicas of a plan. Its results are those of find.
func (c *Coordinator) findAmong(
	ctx context.Context, s *topology.State, plan *topology.ReplicaPlan, op *kv.Op, dst []byte,
) (kv.Entry, kv.Receipt, error) {
	answers, err := c.readQuorum(ctx, s, plan, op, dst)
	receipt := kv.Receipt{N: plan.N, Need: plan.Read.Need, Answered: len(answers), Ring: s.Version()}
	if err == nil {
		answers, err = c.dropEvicted(ctx, s, plan, op.Key, answers)
	}
	if err != nil {
		return kv.Entry{}, receipt, err
	}
	newest, holders := quorum.Newest(answers, c.Clock.Now())
	if newest < 0 {
		return kv.Entry{}, receipt, nil
	}

	e := answers[newest].Entry
	lacksValue := !e.Deleted && !answers[newest].Full
	if lacksValue && (opkind.WantsValue(op) || needsRepair(plan, holders)) {
		e, holders, err = c.fetchValue(ctx, s, plan, &e, holders)
		if err != nil {
			return kv.Entry{}, receipt, err
		}
	}
	e.Key = op.Key
	if !needsRepair(plan, holders) {
		return e, receipt, nil
	}

	e, receipt.Repaired, err = c.repair(ctx, s, plan, e, holders)
	others := plan.Read.Of &^ holders
	if c.repairLacksSpace(plan, err) && others.Count() >= plan.Read.Need {
		// Any quorum gives a linearizable result. No read has returned the entry, or a quorum would hold it.
		withoutHolders := *plan
		withoutHolders.Read.Of = others
		return c.findAmong(ctx, s, &withoutHolders, op, dst)
	}
	return e, receipt, err
}

// needsRepair reports whether a read may return an entry only after more replicas have stored it.
func needsRepair(plan *topology.ReplicaPlan, holders quorum.Mask) bool {
	return plan.Certain() && !plan.Write.Reached(holders)
}

// fetchPatience is how long one replica may make no progress in returning a value that another may also have.
const fetchPatience = 2 * time.Second

// fetchValue reads e's value from one of its holders. It returns that entry or a newer one, and its known holders.
func (c *Coordinator) fetchValue(
	ctx context.Context, s *topology.State, plan *topology.ReplicaPlan, e *kv.Entry, holders quorum.Mask,
) (kv.Entry, quorum.Mask, error) {
	if own, ok := c.awaitArrival(ctx, s, plan, e); ok {
		return own, holders.With(plan.Self), nil
	}
	var faults []error
	for _, at := range c.overdueLast(plan, holders) {
		r := c.Transport.Ask(timelimit.WithPatience(ctx, fetchPatience), s, plan.Members[at], opkind.NewRead(e.Key, true))
		switch {
		case errors.Is(r.Err, peer.ErrStale):
			return kv.Entry{}, 0, r.Err
		case errors.Is(r.Err, kv.ErrNotFound): // The entry was dropped since, or its partition has moved.
			return kv.Entry{}, 0, errOvertaken
		case errors.Is(r.Err, peer.ErrUnavailable) && holders.Count() == 1 && ctx.Err() == nil:
			return kv.Entry{}, 0, overtaken(r.Err) // Another majority may do without that replica.
		case r.Err != nil:
			faults = append(faults, r.Err)
		case r.Entry.Version == e.Version:
			return r.Entry, holders, nil
		default:
			return r.Entry, quorum.Mask(0).With(at), nil
		}
	}
	receipt := kv.Receipt{N: plan.N, Need: plan.Read.Need}
	return kv.Entry{}, 0, &quorumError{receipt: receipt, key: bytes.Clone(e.Key), faults: faults}
}
