package node

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/quorum"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

// How a read is coordinated:
//
//  1. Enough replicas of the ring version that is read are asked, one of them
//     for the value and the others for the version.
//  2. What is returned has to be held by enough replicas under every live ring
//     version, or a later read might not find it. Where the answers do not show
//     that, it is written back first.

// get reads a key. An entry that has expired is absent, as if it had never
// been; of a deleted one the tombstone is returned with the error.
func (n *Node) get(ctx context.Context, s *topology.State, op *kv.Op, dst []byte) kv.Result {
	var blocked kv.Version // what a promise keeps from being written back
	var since time.Time
	for attempt := 0; ; attempt++ {
		e, receipt, err := n.find(ctx, s, op, dst)
		switch {
		case errors.Is(err, errEvicted):
			err = cmp.Or(acceptors{n, s}.restamp(ctx, op.Key), err)
		case !errors.Is(err, errPromised):
		case e.Version != blocked:
			blocked, since = e.Version, time.Now()
		case time.Since(since) > promisePatience:
			err = cmp.Or(acceptors{n, s}.restamp(ctx, op.Key), err)
		}
		if !errors.Is(err, errOvertaken) || !backOff(ctx, attempt) {
			return n.shown(op, e, receipt, err)
		}
	}
}

func seesTombstones(op *kv.Op) bool { return op.If != nil && op.If.Tombstones }

// errOvertaken says that what was read has been replaced before it was confirmed.
var errOvertaken = fmt.Errorf("%w: overtaken by a newer write", peer.ErrUnavailable)

// errPromised is errOvertaken if the newer write has only been promised so far. A reader waits
// for it, because restamping the key would make that write fail.
var errPromised = fmt.Errorf("%w that is in progress", errOvertaken)

// promisePatience is how long a reader waits before it assumes that the writer has failed.
const promisePatience = 100 * time.Millisecond

// overtaken returns errOvertaken, with how that showed.
func overtaken(err error) error { return fmt.Errorf("%w: %s", errOvertaken, err.Error()) }

// shown returns the result of reading a key whose newest entry is e.
func (n *Node) shown(op *kv.Op, e kv.Entry, receipt kv.Receipt, err error) kv.Result {
	switch {
	case err != nil:
		return kv.Result{Receipt: receipt, Err: err}
	case n.mayBePurged(op, &e):
		e = kv.Entry{Key: op.Key, Version: kv.Version{Time: n.purgedBelow(op.Key)}, Deleted: true}
		return kv.Result{Entry: e, Receipt: receipt, Err: kv.ErrNotFound}
	case seesTombstones(op) && e.Expired(n.clock.Now()):
		e.Deleted, e.Value = true, nil
		return kv.Result{Entry: e, Receipt: receipt, Err: kv.ErrNotFound}
	case e.Version.IsZero(), e.Expires != 0 && e.Expired(n.clock.Now()):
		return kv.Result{Receipt: receipt, Err: kv.ErrNotFound}
	case e.Deleted:
		return kv.Result{Entry: e, Receipt: receipt, Err: kv.ErrNotFound}
	}
	return kv.Result{Entry: e, Receipt: receipt}
}

// find returns the newest entry of a key, or the zero Entry. Its error is errOvertaken where
// it is to begin again.
func (n *Node) find(ctx context.Context, s *topology.State, op *kv.Op, dst []byte) (kv.Entry, kv.Receipt, error) {
	p := s.Ring.Partition(op.Key)
	if n.alone(s, p) && op.Need <= 1 {
		e, err := n.replica.Get(ctx, op, dst)
		n.touch(op.Key)
		return foundAlone(s, e, err)
	}
	receipt := kv.Receipt{N: 1, Need: 1, Ring: s.Version()}
	to, err := topology.ReplicasOf(s, p, op.Need, n.id)
	if err != nil {
		return kv.Entry{}, receipt, err
	}
	receipt.N, receipt.Need = to.N, to.Read.Need
	answers, err := n.collect(ctx, s, &to, op, dst)
	receipt.Answered = len(answers)
	if err == nil {
		answers, err = n.dropEvicted(ctx, s, &to, op.Key, answers)
	}
	if err != nil {
		return kv.Entry{}, receipt, err
	}
	at, holders := quorum.Newest(answers, n.clock.Now())
	if at < 0 {
		return kv.Entry{}, receipt, nil
	}
	e := answers[at].Entry
	firm := !to.Certain() || to.Write.Reached(holders)
	if !e.Deleted && !answers[at].Full && (!op.Blind || !firm) {
		if e, holders, err = n.fetch(ctx, s, &to, &e, holders); err != nil {
			return kv.Entry{}, receipt, err
		}
		firm = !to.Certain() || to.Write.Reached(holders)
	}
	e.Key = op.Key
	if firm {
		return e, receipt, nil
	}
	e, receipt.Repaired, err = n.confirm(ctx, s, &to, e, holders)
	return e, receipt, err
}

// foundAlone returns what this node's store has said of a key that nobody else
// holds: the entry, or the zero Entry.
func foundAlone(s *topology.State, e kv.Entry, err error) (kv.Entry, kv.Receipt, error) {
	receipt := kv.Receipt{N: 1, Need: 1, Ring: s.Version()}
	if err == nil || errors.Is(err, kv.ErrNotFound) {
		receipt.Answered, err = 1, nil
	}
	return e, receipt, err
}

// ask asks any replica. The operation's key may still be read when ctx has ended.
func (n *Node) ask(ctx context.Context, s *topology.State, m *ring.Member, op kv.Op) kv.Result {
	call := &peer.Call{Lane: peer.ReplicaReads, Ring: s.Version(), Read: s.Read.Version(), Ops: []kv.Op{op}, Results: make([]kv.Result, 1)}
	if err := n.callBy(ctx, (*peer.Client).DoWhileResponsive, m, call); err != nil {
		return kv.Result{Err: err}
	}
	return call.Results[0]
}

// fetchPatience is how long one replica has to give a value that another may
// have, too.
const fetchPatience = 2 * time.Second

// fetch returns with its value what replicas hold that have shown e without, or
// what they hold by now, and who is known to hold it.
func (n *Node) fetch(ctx context.Context, s *topology.State, to *topology.ReplicaPlan, e *kv.Entry, holders quorum.Mask) (kv.Entry, quorum.Mask, error) {
	var faults []error
	for at, m := range to.Members {
		if !holders.Has(at) {
			continue
		}
		short, cancel := context.WithTimeout(ctx, fetchPatience)
		r := n.ask(short, s, m, kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: e.Key}})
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
	return kv.Entry{}, 0, &tooFew{key: bytes.Clone(e.Key), faults: faults, receipt: kv.Receipt{N: to.N, Need: to.Read.Need}}
}

// confirm has enough replicas hold what a read is about to return. It returns
// the entry that they hold then, and to how many of them it was given.
func (n *Node) confirm(
	ctx context.Context, s *topology.State, to *topology.ReplicaPlan, e kv.Entry, holders quorum.Mask,
) (kv.Entry, int, error) {
	held := e
	held.Key, held.Value = bytes.Clone(e.Key), bytes.Clone(e.Value)
	trace, err := acceptors{n, s}.traceOf(ctx, to, &held, holders)
	if err != nil {
		return kv.Entry{}, 0, err
	}
	r := n.newRound(s, []kv.Op{{Verb: kv.Apply, Entry: held, Blind: true, Tag: trace}}, []topology.ReplicaPlan{*to}, []quorum.Mask{holders})
	r.run(ctx)
	receipt, err := r.outcome(ctx, 0)
	repaired := receipt.Answered - (holders & to.Write[len(to.Write)-1].Of).Count()
	switch {
	case err == nil:
		n.repaired.Add(int64(repaired))
		return e, repaired, nil
	case errors.Is(err, peer.ErrStale):
		return kv.Entry{}, 0, err
	case r.said(0).evicted:
		return kv.Entry{}, 0, errEvicted
	case r.said(0).newer:
		return kv.Entry{}, 0, overtaken(err)
	case r.said(0).barred:
		return e, 0, errPromised
	case to.Write.Reached(n.holders(ctx, s, to, &held, holders)):
		return e, 0, nil
	}
	return kv.Entry{}, 0, fmt.Errorf("read repair: %w", err)
}

// holders asks all who are not known to hold an entry whether they do, and
// returns who does. It is for when some could not be given what was read, as
// their stores are full: a read needs only that enough of them hold it.
func (n *Node) holders(ctx context.Context, s *topology.State, to *topology.ReplicaPlan, e *kv.Entry, known quorum.Mask) quorum.Mask {
	found := make([]bool, len(to.Members))
	inParallel(len(to.Members), func(at int) func() {
		if known.Has(at) || n.suspects(to.Members[at]) {
			return nil
		}
		return func() {
			r := n.ask(ctx, s, to.Members[at], kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: e.Key}, Blind: true})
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
