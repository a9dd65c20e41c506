package timelimit

import (
	"context"
	"time"
)

type softDeadlineKey struct{}

// WithSoftLimit asks work that can return a partial result to start no further step after Of(d). It cancels nothing.
func WithSoftLimit(ctx context.Context, d time.Duration) context.Context {
	return context.WithValue(ctx, softDeadlineKey{}, time.Now().Add(Of(d)))
}

// SoftLimitPassed reports whether ctx has a soft limit that has passed.
func SoftLimitPassed(ctx context.Context) bool {
	deadline, ok := ctx.Value(softDeadlineKey{}).(time.Time)
	return ok && time.Now().After(deadline)
}
