package server

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
)

const (
	// firstWait is how long a store may take to open before the log says so, and
	// nextWait when it does again.
	firstWait = time.Second
	nextWait  = 5 * time.Second
)

// waiting is why a store is not open yet, as it says by the way.
type waiting struct{ why atomic.Pointer[error] }

// note notes why the last attempt has failed.
func (w *waiting) note(err error) { w.why.Store(&err) }

// tell tells the log what is waited for, until ctx ends.
func (w *waiting) tell(ctx context.Context, logger hclog.Logger, store string) {
	for began, next := time.Now(), firstWait; ; next = nextWait {
		if !sleep.For(ctx, next) {
			return
		}
		facts := []any{"store", store, "for", time.Since(began).Round(time.Second)}
		if why := w.why.Load(); why != nil {
			facts = append(facts, "error", *why)
		}
		logger.Warn("waiting for the store to open", facts...)
	}
}
