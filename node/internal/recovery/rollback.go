package recovery

import (
	"context"
	"fmt"
	"time"

	"github.com/thunderdb/thunderdb/node/internal/member"
	"github.com/thunderdb/thunderdb/node/replica"
	"github.com/thunderdb/thunderdb/node/topology"
)

// DetectRollback makes a restarted member check, before it serves, that its store is not older than
// a tombstone that the others have purged. Repair would otherwise resurrect the deleted key.
func (r *Manager) DetectRollback() {
	saved := r.Self.Keeper.State()
	if saved == nil || saved.Self < 0 || saved.Merging() || saved.Ring.Copies() == 1 {
		return
	}
	r.Self.Keeper.BeforeServing(func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		answers, _, _ := member.AskAll[replica.Purges](ctx, r.Self, replica.PurgesQuestion, struct{}{}) // no answer is no evidence
		for name, purges := range answers {
			if saved.Ring.Index(name) >= 0 && r.Replica.RolledBack(saved.Ring, saved.Self, purges) {
				return fmt.Errorf("%w: it predates deletions whose tombstones %s has purged", topology.ErrSetBack, name)
			}
		}
		return nil
	})
}
