package topology

import (
	"context"

	"github.com/thunderdb/thunderdb/node/internal/planner"
)

// Renew returns once a ring version above after is decided, and proposes one that changes nothing if necessary. A member
// of any release acknowledges that version only when its earlier requests have ended. Only a member can propose it.
func (k *Keeper) Renew(ctx context.Context, after uint64) error {
	return k.carryOut(ctx, planner.Renew{After: after})
}
