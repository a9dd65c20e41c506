package topology

import (
	"context"
	"errors"
	"slices"

	"github.com/thunderdb/thunderdb/ring"
)

// ErrPostponed is returned by Config.CheckJoin or Config.CheckCreate to refuse for now. It does not stop the keeper.
var ErrPostponed = errors.New("the join is postponed")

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
	if err != nil && ctx.Err() == nil && !errors.Is(err, ErrPostponed) {
		select {
		case k.fatal <- err:
		default:
		}
	}
	return err
}
