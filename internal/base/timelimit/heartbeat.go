package timelimit

import (
	"context"
	"sync/atomic"
	"time"
)

// This file limits how long work may go without progress, instead of how long it may take.

type lastBeatKey struct{}

// WithHeartbeat returns a context that expires once [Heartbeat] has not been called with it for a timeout.
func WithHeartbeat(ctx context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	last := new(atomic.Pointer[time.Time])
	ctx = context.WithValue(ctx, lastBeatKey{}, last)
	Heartbeat(ctx)
	return WithProgress(ctx, timeout, func() time.Time { return *last.Load() })
}

// Heartbeat restarts the innermost timeout of a context, if it has one. It is safe for concurrent use.
func Heartbeat(ctx context.Context) {
	if last, ok := ctx.Value(lastBeatKey{}).(*atomic.Pointer[time.Time]); ok {
		last.Store(new(time.Now()))
	}
}
