package server

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
)

const (
	// A store that is slow to open is logged after firstWait, and then every nextWait.
	firstWait = time.Second
	nextWait  = 5 * time.Second
)

// waiting holds the latest error from a store that is still trying to connect.
type waiting struct{ why atomic.Pointer[error] }

// note records the error from the latest attempt.
func (w *waiting) note(err error) { w.why.Store(&err) }

// logPeriodically warns that the store is not open yet, with the latest error, until ctx is done.
func (w *waiting) logPeriodically(ctx context.Context, logger hclog.Logger, store string) {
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
