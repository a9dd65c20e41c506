package topology

import (
	"context"
	"errors"
	"slices"

	"github.com/thunderdb/thunderdb/ring"
)

// ErrJoinPostponed is returned by Config.CheckJoin if it cannot tell yet. The node then refuses the ring for now.
var ErrJoinPostponed = errors.New("the join is postponed")

// checkJoin makes Run fail if Config.CheckJoin finds that this node must not join the ring in a received message. It
// does nothing once the node has been admitted. Members admit a node only after it has accepted their ring.
func (k *Keeper) checkJoin(ctx context.Context, in *Knowledge) error {
	known := k.hardState()
	if k.cfg.CheckJoin == nil || known.wasMember() {
		return nil
	}
	records := in.Records
	if len(records) == 0 {
		records = known.Records
	}
	if len(records) == 0 {
		return nil
	}
	members := records[len(records)-1].Members
	if slices.ContainsFunc(members, func(m ring.Member) bool { return m.Storage == k.cfg.Storage }) {
		return nil
	}
	err := k.cfg.CheckJoin(ctx, members)
	if err != nil && ctx.Err() == nil && !errors.Is(err, ErrJoinPostponed) {
		select {
		case k.fatal <- err:
		default:
		}
	}
	return err
}
