package timelimit

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestTimeoutCountsFromTheLastProgress(t *testing.T) {
	t.Parallel()
	for _, progressFor := range []time.Duration{0, 300 * time.Millisecond, 5 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			ctx, cancel := WithProgress(t.Context(), time.Second, func() time.Time { return began.Add(min(time.Since(began), progressFor)) })
			defer cancel()
			derived, stop := context.WithCancel(ctx)
			defer stop()
			<-derived.Done()
			if took := time.Since(began); took != progressFor+time.Second || !errors.Is(derived.Err(), context.DeadlineExceeded) {
				t.Errorf("with progress for %v: %v after %v", progressFor, derived.Err(), took)
			}
		})
	}
}

func TestCancellingIsNoTimeout(t *testing.T) {
	t.Parallel()
	ctx, cancel := WithProgress(t.Context(), time.Hour, time.Now)
	cancel()
	if err := ctx.Err(); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}
