package topology

import (
	"context"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/ask"
	"github.com/thunderdb/thunderdb/internal/base/oserr"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node/internal/planner"
	"github.com/thunderdb/thunderdb/ring"
)

// This file collects the votes on an exit. exit.go has the rules.

// probeTimeout allows for Windows, which retries a refused connection before it reports the error.
const probeTimeout = 3 * time.Second

type exitQuestion struct {
	// Stopping is the storage ID of the caller if it is shutting down and will lose its store, and otherwise 0.
	Stopping uint64 `json:"stopping,string"`
}

// exitVote is a node's reply to an exit poll, in which it describes its own state.
type exitVote struct {
	Storage uint64 `json:"storage,string"`
	// Version is the node's newest ring version. Proposing is true while it is proposing the next one.
	Version   uint64 `json:"version"`
	Proposing bool   `json:"proposing,omitempty"`
	// Stopping and Leaving mean that the node is shutting down or draining, and will exit once that is safe.
	// Exiting means that it may exit at any moment.
	Stopping bool `json:"stopping,omitempty"`
	Leaving  bool `json:"leaving,omitempty"`
	Exiting  bool `json:"exiting,omitempty"`
	// Damaged is true if the node has lost its replica of any partition.
	Damaged bool `json:"damaged,omitempty"`
}

func (e *exitVoter) shuttingDown() bool {
	stopping := e.keeper.cfg.Stopping
	return e.exiting.Load() || (stopping != nil && stopping())
}

func (e *exitVoter) answerVote(_ context.Context, in exitQuestion) (exitVote, error) {
	k := e.keeper
	// The order of these steps matters. A concurrent proposal either sees that the caller is stopping, or shows
	// up in the reply as Proposing or as a higher Version.
	if in.Stopping != 0 {
		e.noteStopping(in.Stopping)
	}
	idle := k.proposing.TryAcquire(1)
	if idle {
		k.proposing.Release(1)
	}
	self, _ := k.pool.View().Find(k.cfg.Name)
	return exitVote{
		Storage:   k.cfg.Storage,
		Version:   k.hardState().hi(),
		Proposing: !idle,
		Stopping:  e.shuttingDown(),
		Leaving:   self.Leaving,
		Exiting:   e.exiting.Load(),
		Damaged:   k.damaged != nil && slices.ContainsFunc(allPartitions(k.cfg.Partitions), k.damaged),
	}, nil
}

// noteStopping records that the node with a storage ID is shutting down.
func (e *exitVoter) noteStopping(storage uint64) {
	var boot uint64
	for _, n := range e.keeper.pool.View().Nodes() {
		if n.Storage == storage {
			boot = n.Boot
		}
	}
	e.stopping.Store(storage, boot)
}

// hasReturned reports whether a later process has opened a store whose node was shutting down. That can happen to a
// custom store that does not declare itself durable.
func (e *exitVoter) hasReturned(storage uint64, seen membership.Node) bool {
	boot, found := e.stopping.Load(storage)
	return found && seen.Storage == storage && seen.Boot > boot.(uint64)
}

// poll collects exit votes from the members of all live versions, and from the nodes that are about to join.
func (e *exitVoter) poll(ctx context.Context) exitTally {
	k := e.keeper
	if !e.isMember() {
		return exitTally{}
	}
	s := k.State()
	view := k.pool.View()
	var nodes []ring.Member
	listed := map[uint64]bool{}
	for m := range s.members() {
		if !listed[m.Storage] && !s.Forgotten(m.Storage) {
			listed[m.Storage] = true
			nodes = append(nodes, m)
		}
	}
	nodes = append(nodes, planner.NewSurvey(s.Live, k.nodes(s, view)).Candidates...)
	tally := exitTally{state: s, voters: e.askAll(ctx, view, nodes)}
	if !tally.clusterContinues() && tally.objection() != nil {
		e.probeUnreachable(ctx, view, tally.voters)
	}
	return tally
}

// askAll requests the exit votes of the given nodes in parallel. This node may be one of them.
func (e *exitVoter) askAll(ctx context.Context, view *membership.View, nodes []ring.Member) []voter {
	opts := ask.Options[ring.Member]{Timeout: askTimeout}
	replies := ask.All(ctx, nodes, opts, func(ctx context.Context, m ring.Member) (voter, error) {
		seen, _ := view.Find(m.Name)
		v := voter{member: m, self: m.Storage == e.keeper.cfg.Storage, persistent: seen.Storage == m.Storage && seen.Lasts}
		vote, err := e.askOne(ctx, m)
		switch {
		case err != nil && e.isStopping(m.Storage) && !e.hasReturned(m.Storage, seen):
			v.presence = ended
		case err != nil && planner.Up(seen):
			v.presence = silent
		case err != nil:
			v.presence = unreachable
		case vote.Storage != m.Storage:
			v.presence = ended
			v.persistent = false
		default:
			v.presence = answered
			v.vote = vote
		}
		if v.vote.Stopping && !v.persistent { // A persistent store may return under the same ID.
			e.noteStopping(m.Storage)
		}
		return v, nil
	})
	voters := make([]voter, len(replies))
	for i, reply := range replies {
		voters[i] = reply.Answer
	}
	return voters
}

func (e *exitVoter) askOne(ctx context.Context, m ring.Member) (exitVote, error) {
	k := e.keeper
	var in exitQuestion
	self, _ := k.pool.View().Find(k.cfg.Name)
	if e.shuttingDown() && !self.Lasts {
		in.Stopping = k.cfg.Storage
	}
	if m.Storage == k.cfg.Storage {
		return e.answerVote(ctx, in)
	}
	vote, err := askNode(ctx, k, m.Name, askExitVote, in)
	if err != nil {
		return exitVote{}, err
	}
	return vote, nil
}

// probeUnreachable dials each unreachable voter. If the connection is refused, its process has exited, so it is
// marked as ended.
func (e *exitVoter) probeUnreachable(ctx context.Context, view *membership.View, voters []voter) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	dial := e.keeper.cfg.Dial
	errs := each(ctx, voters, func(ctx context.Context, v voter) error {
		seen, known := view.Find(v.member.Name)
		if v.presence != unreachable || !known || dial == nil {
			return nil
		}
		conn, err := dial(ctx, seen.Peer)
		if err != nil {
			return err
		}
		return conn.Close()
	})
	for i, err := range errs {
		if oserr.ConnectionRefused(err) {
			voters[i].presence = ended
		}
	}
}
