package topology

import (
	"context"
	"slices"

	"github.com/thunderdb/thunderdb/ring"
)

// checkJoin makes Run fail if the pool finds that this node must not join the ring in a received message. It
// does nothing once the node has been admitted. Members admit a node only after it has accepted their ring, so
// the check also protects members of earlier releases.
func (k *Keeper) checkJoin(ctx context.Context, in *Knowledge) error {
	checker, checks := k.pool.(JoinChecker)
	known := k.hardState()
	if !checks || known.wasMember() {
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
	err := checker.CheckJoin(ctx, members)
	if err != nil && ctx.Err() == nil {
		select {
		case k.fatal <- err:
		default:
		}
	}
	return err
}

// JoinChecker is a Pool that can tell if this node is unfit for a cluster.
type JoinChecker interface {
	// CheckJoin returns why the node must not join these members, or the error of ctx. It is called concurrently.
	CheckJoin(ctx context.Context, members []ring.Member) error
}
