package ringrules

import (
	"context"
	"slices"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/ring"
)

// LogMixedStores logs each warning of [CheckStores] when it appears or changes, until ctx is cancelled. newest returns nil while the
// node has no ring.
func LogMixedStores(ctx context.Context, newest func() *ring.Ring, view func() *membership.View, logger hclog.Logger) {
	var logged []StoreWarning
	for range sleep.Ticks(ctx, time.Second) {
		r := newest()
		if r == nil {
			continue
		}
		warnings := CheckStores(r, view())
		for _, w := range warnings {
			if !slices.Contains(logged, w) {
				logger.Warn("the nodes use different kinds of store", "problem", w.What, "advice", w.Do)
			}
		}
		logged = warnings
	}
}
