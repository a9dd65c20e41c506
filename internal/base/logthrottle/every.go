package logthrottle

import (
	"context"
	"time"

	"github.com/hashicorp/go-hclog"
)

// Every does something at once and then at an interval, until ctx ends. Its error is nil. While
// it fails, complaint is logged with the reason, at most once a minute; and once when that is
// over.
func Every(ctx context.Context, logger hclog.Logger, interval time.Duration, complaint string, do func(context.Context) error) error {
	tick := time.NewTicker(interval)
	defer tick.Stop()
	var throttle Throttle
	for told := false; ; {
		err := do(ctx)
		switch {
		case ctx.Err() != nil:
		case err != nil && !told && throttle.Allow(""):
			logger.Warn(complaint, "error", err)
			told = true
		case err == nil && told:
			logger.Info("resolved: " + complaint)
			told = false
		}
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
	}
}
