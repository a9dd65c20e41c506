package admin

import (
	"context"

	"github.com/thunderdb/thunderdb/internal/vocab/feature"
)

// Cancel undoes the rebalance in progress, and describes the effects.
func (a *Admin) Cancel(ctx context.Context) (effects []string, err error) {
	err = a.change(ctx, func() (err error) {
		// The keeper checks the level too, but cannot name the members to upgrade.
		if err := a.self.CheckLevel(feature.Cancellation, "cancelling a rebalance"); err != nil {
			return err
		}
		effects, err = a.self.Keeper.Cancel(ctx)
		return err
	})
	return effects, err
}
