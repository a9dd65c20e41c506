package durability

import (
	"context"
	"slices"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/ring"
)

// Log logs each warning of [Check] when it appears or changes, until ctx is cancelled. newest returns nil while the
// node has no ring.
func Log(ctx context.Context, newest func() *ring.Ring, view func() *membership.View, logger hclog.Logger) {
	var logged []Warning
	for range sleep.Ticks(ctx, time.Second) {
		r := newest()
		if r == nil {
			continue
		}
		warnings := Check(r, view())
		for _, w := range warnings {
			if !slices.Contains(logged, w) {
				logger.Warn("the nodes use different kinds of store", "problem", w.What, "advice", w.Do)
			}
		}
		logged = warnings
	}
}
