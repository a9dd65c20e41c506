// Package heartbeat limits how long work may go without progress, instead of how long it may take.
package heartbeat

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/transfer"
)

type lastBeatKey struct{}

// WithTimeout returns a context that expires once [Beat] has not been called with it for a timeout.
func WithTimeout(ctx context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	last := new(atomic.Pointer[time.Time])
	ctx = context.WithValue(ctx, lastBeatKey{}, last)
	Beat(ctx)
	return transfer.WithTimeout(ctx, timeout, func() time.Time { return *last.Load() })
}

// Beat restarts the innermost timeout of a context, if it has one. It is safe for concurrent use.
func Beat(ctx context.Context) {
	if last, ok := ctx.Value(lastBeatKey{}).(*atomic.Pointer[time.Time]); ok {
		last.Store(new(time.Now()))
	}
}
