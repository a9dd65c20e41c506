package topology

import (
	"context"
	"fmt"
	"slices"

	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node/internal/forecast"
	"github.com/thunderdb/thunderdb/node/internal/planner"
)

// answerUnlessHeld answers an exchange, but returns an error if this node is quarantined and the sender may run
// release 0.2.0. That release ignores Knowledge.Held, and would admit any node that answers. A quarantined
// node still learns the ring through its own requests.
func (k *Keeper) answerUnlessHeld(ctx context.Context, in *Knowledge) (Knowledge, error) {
	out, err := k.answerExchange(ctx, in)
	if !out.Held {
		return out, err
	}
	// Without a majority nobody is admitted, and a forced removal needs every node's answer.
	s := k.State()
	view := k.pool.View()
	if (s == nil || k.nodes(s, view).MajorityUp(s.hardState.newest())) && !slices.ContainsFunc(view.Nodes(), func(n membership.Node) bool {
		return n.Storage == in.Storage && n.Levels.Supported > 0
	}) {
		return Knowledge{}, planner.ErrQuarantined
	}
	return out, err
}

// deriveVote infers the exit vote of a node of release 0.6.0 or earlier from its ring state and store report,
// because it does not support askExitVote. Such a node asks for no permission itself, so it may exit at any
// moment once it is shutting down.
func (e *exitVoter) deriveVote(ctx context.Context, name string, stores func() forecast.Stores) (exitVote, error) {
	said, err := e.keeper.exchange(ctx, name, e.keeper.knowledge().named())
	if err != nil {
		return exitVote{}, err
	}
	store, reported := stores()[name]
	if !reported {
		return exitVote{}, fmt.Errorf("%s has not said whether it is shutting down", name)
	}
	return exitVote{Storage: said.Storage, Version: said.version(), Stopping: store.Stopping, Exiting: store.Stopping}, nil
}
