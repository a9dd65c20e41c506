package topology

import (
	"context"
	"slices"

	"github.com/thunderdb/thunderdb/membership"
)

// answerUnlessHeld keeps members of release 5c5d0bd from admitting a held node. They ignore
// Knowledge.Held, but admit only nodes that answer. A held node still learns the ring by asking.
func (k *Keeper) answerUnlessHeld(ctx context.Context, in *Knowledge) (Knowledge, error) {
	out, err := k.answerExchange(ctx, in)
	if !out.Held {
		return out, err
	}
	// Without a majority nobody is admitted, and a forced removal needs every node's answer.
	s, view := k.State(), k.pool.View()
	if (s == nil || k.majorityUp(view, s.hardState.newest())) && !slices.ContainsFunc(view.Nodes(), func(n membership.Node) bool {
		return n.Storage == in.Storage && n.Levels.Supported > 0
	}) {
		return Knowledge{}, errHeld
	}
	return out, err
}
