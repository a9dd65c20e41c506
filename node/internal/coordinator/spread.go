package coordinator

import (
	"context"
	"errors"
	"slices"

	"github.com/thunderdb/thunderdb/internal/base/transfer"
	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/internal/vocab/opkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/attempt"
	"github.com/thunderdb/thunderdb/node/quorum"
	"github.com/thunderdb/thunderdb/node/replica"
	"github.com/thunderdb/thunderdb/node/topology"
)

// This file repairs entries that a restarted replica refuses because of its promise floor. An entry
// keeps its version if a majority holds it, or if a newer write is about to replace it.

// Spread implements [maintenance.Spreader].
func (n *Coordinator) Spread(ctx context.Context, key []byte, urgent bool) (settle bool, err error) {
	a, err := n.admit(ctx, 0, 0)
	if err != nil {
		return false, err
	}
	defer a.release()
	if !a.s.Coordinates(n.Self.ID, a.s.Ring.Partition(key)) { // The repair between the replicas finds the key.
		return false, nil
	}
	to, _ := topology.ReplicasOf(a.s, a.s.Ring.Partition(key), 0, n.Self.ID) // a majority can always be asked for
	e, holders := n.newestOfReplicas(ctx, a.s, &to, key)
	if replica.Missing(&e) {
		return true, nil
	}
	r := n.passFloors(ctx, a.s, e, holders)
	r.awaitStragglers(ctx)
	said := r.snapshot(0)
	switch absent := (said.in(stored) | said.in(belowFloor)).Count() < len(to.Members); {
	case said.in(belowFloor) != 0 && to.Write.Reached(said.in(stored)): // replicas without a floor have completed the majority
		n.passFloors(ctx, a.s, e, said.in(stored)).awaitStragglers(ctx)
	case said.onlyFloors() && (urgent || !absent):
		return false, acceptors{n: n, s: a.s, holders: said.in(stored)}.rewrite(ctx, &e)
	}
	return said.evicted || !said.ballot.IsZero(), nil
}

// newestOfReplicas asks all replicas of a key, and returns the newest entry and its holders.
func (n *Coordinator) newestOfReplicas(ctx context.Context, s *topology.State, to *topology.ReplicaPlan, key []byte) (kv.Entry, quorum.Mask) {
	answers := make([]quorum.Answer, len(to.Members))
	inParallel(len(to.Members), func(at int) func() {
		return func() {
			if r := n.Transport.Ask(ctx, s, to.Members[at], opkind.NewRead(key, true)); r.Err == nil || errors.Is(r.Err, kv.ErrNotFound) {
				answers[at] = replica.AnswerOf(at, &r, true)
			}
		}
	})
	answers = slices.DeleteFunc(answers, func(a quorum.Answer) bool { return !a.Full })
	n.outrank(key, answers)
	found := newestPromised(answers, n)
	found.entry.Key = key
	return found.entry, found.holders
}

// repairRound sends an entry to the replicas that are not known to hold it. They may still be
// reading its bytes when it returns.
func (n *Coordinator) repairRound(ctx context.Context, s *topology.State, to *topology.ReplicaPlan, e kv.Entry, tag []byte, holders quorum.Mask) *round {
	repair := opkind.NewRepair(e)
	repair.Tag = tag
	r := n.newRound(s, []kv.Op{repair}, []topology.ReplicaPlan{*to}, holders)
	r.run(ctx, notNew)
	return r
}

// passFloors is repairRound that passes promise floors if the holders are a majority of every live ring.
func (n *Coordinator) passFloors(ctx context.Context, s *topology.State, e kv.Entry, holders quorum.Mask) *round {
	to, _ := topology.ReplicasOf(s, s.Ring.Partition(e.Key), 0, n.Self.ID) // a majority can always be asked for
	var tag []byte
	if to.Write.Reached(holders) && n.Self.Levels.Enabled(feature.PromiseCeiling) {
		tag = []byte(attempt.Chosen)
	}
	return n.repairRound(ctx, s, &to, e, tag, holders)
}

// rewrite restamps an entry that floors keep from a majority, unless the key has been written since.
func (a acceptors) rewrite(ctx context.Context, e *kv.Entry) error {
	ctx, cancel := transfer.WithTimeout(ctx, fetchPatience, a.n.Transport.LastTransferOfAny) // the holder may have stopped
	defer cancel()
	return a.barrier(ctx, e.Key, kv.Version{Time: e.Version.Time, Node: e.Version.Node + 1})
}
