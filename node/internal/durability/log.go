package durability

import (
	"context"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/ring"
)

// Log logs the warning of [Check] whenever the risk changes, until ctx is cancelled. newest returns nil while the
// node has no ring.
func Log(ctx context.Context, newest func() *ring.Ring, view func() *membership.View, logger hclog.Logger) {
	logged := ""
	for range sleep.Ticks(ctx, time.Second) {
		r := newest()
		if r == nil {
			continue
		}
		w, mixed := Check(r, view())
		if mixed && w.What != logged {
			logger.Warn("some members keep their replicas only in memory", "risk", w.What, "advice", w.Do)
		}
		logged = w.What
	}
}
