package topology

import (
	"context"

	"github.com/thunderdb/thunderdb/node/internal/planner"
)

// Renew ensures that a ring version greater than after is decided, by proposing an unchanged ring if necessary.
// This can serve as a barrier, because members of every release acknowledge a version only after their earlier
// requests have finished. Only a member can propose the version.
func (k *Keeper) Renew(ctx context.Context, after uint64) error {
	return k.carryOut(ctx, planner.Renew{After: after})
}
