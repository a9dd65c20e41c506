package topology

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/vocab/remedy"
	"github.com/thunderdb/thunderdb/node/internal/planner"
	"github.com/thunderdb/thunderdb/node/internal/ringrules"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/ring"
)

// A node whose store does not survive a restart needs the members' vote to exit before it has drained. Package
// test/model/exitmodel shows what goes wrong without each of rules 1 to 5, 7 and 8.
//
//  1. The node marks itself as exiting before it asks for votes, and a marked node never answers that it will
//     stay. If two nodes try to exit at once, at least one therefore sees the other's mark. The mark is removed
//     if the vote fails.
//  2. The members that stay must be a majority, and have a read quorum of every partition in every live version.
//     A silent member counts only if its store is persistent. With three replicas or more, an exit must also leave
//     a majority of them.
//  3. The vote fails if a member knows a newer version, or is proposing one.
//  4. Before it proposes a version, a member asks those that it knows to be shutting down. The version must keep
//     its majority and read quorums without the ones that no longer stay.
//  5. A marked node acknowledges no version. So reads never move to one that its vote did not cover.
//  6. If no node intends to keep running, the cluster is stopping and all may exit. A majority must be known to
//     be stopping, because a node behind a network partition also sees no other running node.
//  7. A proposer contacts the nodes that its version admits, because the new ring might have no majority
//     without them. A joining node declines once it is marked or shutting down, whatever its kind of store.
//  8. Before a joining node leaves, or loses its store by exiting, it withdraws under rules 1 and 3. A proposal
//     that it has already answered may still admit it, so it also waits for members that have stopped
//     responding. If it is admitted, it drains like any member.
//
// The vote is not a ring version, because a node that keeps its place must leave the ring settled. A node that
// does not keep its place is then removed by an ordinary version.

const (
	askExitVote peer.Question[exitQuestion, exitVote] = "ring-exit-vote"
	// askRemoval takes the Knowledge of a node that may exit, and removes that node.
	askRemoval peer.Question[Knowledge, refusal] = "ring-exit"
)

// exitVoter requests votes on this node's exit, and answers other nodes' requests. It is safe for concurrent
// use.
type exitVoter struct {
	keeper *Keeper
	// exiting is set while this node asks for permission to exit, and stays set if it gets it (rule 1).
	exiting atomic.Bool
	// withdrawing is a lock that serializes calls of withdraw, because a shutdown can overlap with a leave.
	withdrawing chan struct{}
	// stopping holds the storage IDs of the nodes that have said that they are shutting down and will lose their stores.
	// Each value is the Boot of that process.
	stopping sync.Map
}

// RequestExit asks the members whether this node may exit and lose its store. After a nil result it must exit, because
// it takes no further part in rebalances. Calls must not overlap. The errors are those of [Keeper.Needed].
func (k *Keeper) RequestExit(ctx context.Context) error { return k.exits.request(ctx) }

// Needed returns nil if the other members have every acknowledged write, or if the whole cluster is stopping. It asks
// them, but reserves nothing: use [Keeper.RequestExit] before an exit. The error is ErrTooFew, and says what to wait for.
func (k *Keeper) Needed() error { return k.exits.poll(context.Background()).objection() }

func (e *exitVoter) request(ctx context.Context) error {
	if e.withdraw(ctx) {
		return nil
	}
	if e.exiting.Load() { // An earlier call has succeeded.
		return nil
	}
	// Poll once before marking this node as exiting, so that a vote that cannot pass does not make other nodes'
	// votes fail.
	trial := e.poll(ctx)
	if err := trial.objection(); err != nil {
		return err
	}
	hasRivals := trial.othersAreStopping() && trial.clusterContinues()
	if hasRivals && !sleep.For(ctx, rand.N(rankDelay)) {
		return ctx.Err()
	}
	e.exiting.Store(true)
	votes := e.poll(ctx)
	if err := votes.objection(); err != nil {
		e.exiting.Store(false)
		return err
	}
	if proposer, found := votes.remover(); found {
		e.requestRemoval(ctx, proposer)
	}
	return nil
}

func (e *exitVoter) isMember() bool {
	s := e.keeper.State()
	return s != nil && s.Overtaken == "" && s.countsOn(e.keeper.cfg.Storage)
}

// requestRemoval asks a member to remove this node. The exit is safe without that, so a failure is only logged.
func (e *exitVoter) requestRemoval(ctx context.Context, proposer string) {
	k := e.keeper
	refused, err := askNode(ctx, k, proposer, askRemoval, k.knowledge())
	if err == nil && refused.Code != "" {
		err = &refused
	}
	if err != nil {
		k.logger.Info("the other members keep this node's place; start it again", "reason", err)
		return
	}
	k.logger.Info("the other members have removed this node, and rebuild its replicas")
}

func (e *exitVoter) answerRemoval(ctx context.Context, in Knowledge) (refusal, error) {
	if err := e.keeper.learn(ctx, &in); err != nil {
		return refusal{}, err
	}
	return refuse(e.keeper.carryOut(ctx, planner.Exit{Storage: in.Storage}, ChangeOptions{})), nil
}

// checkProposal returns an error if a proposed record depends on members or joining nodes that are exiting
// (rules 4 and 7). The caller holds Keeper.proposing.
func (e *exitVoter) checkProposal(ctx context.Context, record *ring.Record) error {
	if record.Cancels != 0 {
		return nil // A cancellation restores a live version, and must never be blocked.
	}
	if err := e.checkStopping(ctx, record); err != nil {
		return err
	}
	return e.confirmJoiners(ctx, record) // This comes last, to leave the least time for a crash.
}

// checkStopping returns ErrBusy if the proposed ring would lack a majority or a read quorum without the members
// that are exiting (rule 4).
func (e *exitVoter) checkStopping(ctx context.Context, record *ring.Record) error {
	k := e.keeper
	view := k.pool.View()
	suspects := slices.DeleteFunc(slices.Clone(record.Members), func(m ring.Member) bool { return !e.isStopping(m.Storage) })
	lost := map[uint64]bool{}
	var lostNames []string
	for _, v := range e.askAll(ctx, view, suspects) {
		if !v.keepsStore() {
			lost[v.member.Storage] = true
			lostNames = append(lostNames, v.member.Name)
		}
	}
	if len(lost) == 0 {
		return nil
	}
	proposed, err := k.newRing(*record)
	if err != nil {
		return err
	}
	hasMajority := ringrules.Majority(record, func(m ring.Member) bool { return !lost[m.Storage] })
	if hasMajority && ringrules.KeepsReadQuorums([]*ring.Ring{proposed}, func(storage uint64) bool { return lost[storage] }) {
		return nil
	}
	return fmt.Errorf("%w: waiting for %s to restart", ErrBusy, remedy.DistinctNames(lostNames))
}

func (e *exitVoter) isStopping(storage uint64) bool {
	_, found := e.stopping.Load(storage)
	return found
}

// countsOn reports whether a store is in a live version, and has not been forgotten.
func (s *State) countsOn(storage uint64) bool {
	return s.Member(storage) != nil && !s.Forgotten(storage)
}
