package node

import (
	"context"
	"fmt"

	"github.com/thunderdb/thunderdb/node/replica"
)

// detectRollback makes a restarted member check, before it serves, that its store is not older than
// a tombstone that the others have purged. Repair would otherwise resurrect the deleted key.
func (n *Node) detectRollback() {
	saved := n.keeper.State()
	if !n.cfg.Quarantine || saved == nil || saved.Self < 0 || saved.Merging() || saved.Ring.Copies() == 1 {
		return
	}
	n.keeper.BeforeServing(func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, shareTimeout)
		defer cancel()
		answers, _, _ := askPeers[replica.Purges](ctx, n, replica.PurgesQuestion, struct{}{}) // no answer is no evidence
		for name, purges := range answers {
			if saved.Ring.Index(name) >= 0 && n.replica.RolledBack(saved.Ring, saved.Self, purges) {
				return fmt.Errorf("%w: it predates deletions whose tombstones %s has purged", ErrSetBack, name)
			}
		}
		return nil
	})
}
